package fleetcmd

import (
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/afloat-project/afloat/internal/model/wire"
)

const (
	statusWidth = 120
	// maxStatusLine is the length at which a line is cut before it is wrapped, in bytes.
	maxStatusLine = 64 << 10
	continuation  = "    "
)

// wrapper prints lines of at most width columns.
type wrapper struct {
	out   io.Writer
	width int
}

// textWord matches a word. A short quotation counts as one, because it may be a command.
var textWord = regexp.MustCompile(`"[^" ][^"]{0,110}"\S*|\S+`)

// columns returns an upper bound of the width of a text on a terminal.
func columns(text string) (n int) {
	const firstWide = 0x1100
	for _, r := range text {
		n++
		if r >= firstWide {
			n++
		}
	}
	return n
}

// printf prints a line of text, and keeps its indentation.
func (w wrapper) printf(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	line := strings.TrimSuffix(text, strings.TrimLeft(text, " "))
	used := len(line)
	newLine := func() {
		fmt.Fprintln(w.out, line)
		line, used = continuation, len(continuation)
	}
	for i, word := range textWord.FindAllString(wire.Line(text, maxStatusLine), -1) {
		switch {
		case i == 0:
		case used+1+columns(word) > w.width:
			newLine()
		default:
			word = " " + word
		}
		if used+columns(word) <= w.width {
			line, used = line+word, used+columns(word)
			continue
		}
		for _, r := range word {
			if used+columns(string(r)) > w.width {
				newLine()
			}
			line, used = line+string(r), used+columns(string(r))
		}
	}
	newLine()
}

// shellWord matches a word of a command whose arguments have only single quotes and backslashes.
var shellWord = regexp.MustCompile(`(?:'[^']*'|\\.|\S)+`)

// command prints a command after a label. It continues long lines so that a shell reads the same words.
func (w wrapper) command(label, command string) {
	command = wire.Line(command, maxStatusLine)
	line := "  " + label + ":"
	if columns(line+" "+command) <= w.width {
		fmt.Fprintln(w.out, line, command)
		return
	}
	room := w.width - len(`''\`)
	for _, word := range shellWord.FindAllString(command, -1) {
		line += " "
		if columns(line+word) > room {
			fmt.Fprintln(w.out, line+`\`)
			line = continuation
		}
		quoted, escaped := false, false
		for _, r := range word {
			if !escaped && columns(line+string(r)) > room {
				quote := ""
				if quoted {
					quote = "'"
				}
				fmt.Fprintln(w.out, line+quote+`\`)
				line = quote // indentation would split the word
			}
			line += string(r)
			if r == '\'' && !escaped {
				quoted = !quoted
			}
			escaped = r == '\\' && !quoted && !escaped
		}
	}
	fmt.Fprintln(w.out, line)
}
