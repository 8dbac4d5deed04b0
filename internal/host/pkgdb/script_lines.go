package pkgdb

import (
	"iter"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// scriptLine is a line of a shell script without its comment and indentation, joined with those that continue it.
type scriptLine struct {
	text string
	// loop is the header of the for loop that the line is in, or "".
	loop string
}

var loopEnd = lazy.Regexp(`(^|[;&]\s*)done\b`)

// linesOf returns the lines of a package's script.
func linesOf(script string) iter.Seq[scriptLine] {
	return func(yield func(scriptLine) bool) {
		var begun, loop string
		for text := range strings.Lines(script + "\n\n") { // the empty line ends one that is continued
			text, _, _ = strings.Cut(" "+strings.TrimSpace(text), " #")
			if start, continues := strings.CutSuffix(text, `\`); continues {
				begun += start
				continue
			}
			line := scriptLine{strings.TrimSpace(begun + text), loop}
			if !yield(line) {
				return
			}
			begun = ""
			if line.firstWord() == "for" {
				loop = line.text
			}
			if loop != "" && loopEnd().MatchString(line.text) {
				loop = ""
			}
		}
	}
}

func (l scriptLine) firstWord() string {
	first, _, _ := strings.Cut(l.text, " ")
	return first
}

// words returns those of the line and of its loop, which may name what a variable stands for.
func (l scriptLine) words() []string {
	return strings.FieldsFunc(l.loop+" "+l.text, func(c rune) bool { return strings.ContainsRune(" \t'\";>", c) })
}
