package patch

import (
	"bytes"
	"path"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// findProse finds the files that no live patch can replace of which only comments change,
// or what else the kernel's build does not read.
func (a *applier) findProse() error {
	for file, text := range a.out.Files {
		if why, _ := refuse(file); why == "" || text == nil || a.out.New[file] {
			continue
		}
		old, err := a.read(file)
		if err != nil {
			return err
		}
		a.out.Prose[file] = bytes.Equal(withoutProse(file, old), withoutProse(file, text))
	}
	return nil
}

func describesBuild(file string) bool {
	base := path.Base(file)
	return base == "Makefile" || base == "Kbuild" || strings.HasPrefix(base, "Kconfig") || strings.HasPrefix(base, "Makefile.")
}

// withoutProse leaves out empty lines, comments and, in a Kconfig file, the help texts.
func withoutProse(file string, text []byte) []byte {
	if !describesBuild(file) {
		return withoutComments(text)
	}
	var out []byte
	help, margin, joined := false, 0, false // margin: of the help text, 0 before its first line
	for line := range strings.Lines(string(text)) {
		word := strings.TrimSpace(line)
		at := indent(line)
		if word == "" && !joined || help && (margin == 0 && at > 0 || margin > 0 && at >= margin) {
			if word != "" && margin == 0 {
				margin = at
			}
			continue
		}
		help = strings.HasPrefix(path.Base(file), "Kconfig") && (word == "help" || word == "---help---")
		margin = 0
		if !strings.HasPrefix(word, "#") || joined || strings.HasSuffix(word, "\\") {
			out = append(out, line...)
		}
		joined = strings.HasSuffix(word, "\\")
	}
	return out
}

// literal finds what may hold the marks of a comment, and comments.
var literal = lazy.Regexp(`(?s)"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\\n])*'|/\*.*?\*/|//[^\n]*`)

// withoutComments leaves out the comments of C or assembly, and empty lines.
func withoutComments(text []byte) []byte {
	plain := literal().ReplaceAllFunc(text, func(found []byte) []byte {
		if found[0] == '/' {
			return []byte(" ")
		}
		return found
	})
	var out []byte
	for line := range bytes.Lines(plain) {
		if line = bytes.TrimSpace(line); len(line) > 0 {
			out = append(append(out, line...), '\n')
		}
	}
	return out
}

// indent counts columns; a tab leads to the next eighth.
func indent(line string) int {
	n := 0
	for _, c := range line {
		switch c {
		case ' ':
			n++
		case '\t':
			n += 8 - n%8
		default:
			return n
		}
	}
	return n
}
