package boot

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// A word of GRUB's script language is a sequence of literal text and variable references.
type word []fragment

type fragment struct {
	text     string // the literal, or the name of the variable
	variable bool
	quoted   bool
}

// command is a simple command, a command with a { block }, a loop or an if statement.
type command struct {
	words     []word
	body      []command // the block, the loop's body, or the "then" part
	condition []command
	otherwise []command // the "else" part; an "elif" is an if statement in it
}

// name returns the first word if it is a plain literal.
func (c command) name() string {
	if len(c.words) == 0 {
		return ""
	}
	return c.words[0].bare()
}

// bare returns the text of a word without quotes or variables, and "" for any other word.
func (w word) bare() string {
	if len(w) != 1 || w[0].variable || w[0].quoted {
		return ""
	}
	return w[0].text
}

// maxNesting bounds blocks, function calls and sourced files.
const maxNesting = 64

// parser reads a GRUB script. The first error stops it.
type parser struct {
	text       string
	pos, depth int
	err        error
}

func parseScript(text string) ([]command, error) {
	p := parser{text: text}
	commands, _ := p.list("")
	return commands, p.err
}

func (p *parser) fail(what string) {
	if p.err == nil {
		p.err = fmt.Errorf("line %d: %s", 1+strings.Count(p.text[:min(p.pos, len(p.text))], "\n"), what)
	}
	p.pos = len(p.text)
}

// list reads commands up to one of the closing keywords and returns that keyword. "" is the end of the file.
func (p *parser) list(closers ...string) (commands []command, closer string) {
	if p.depth++; p.depth > maxNesting {
		p.fail("blocks are nested too deeply")
	}
	defer func() { p.depth-- }()
	for p.skip(" \t\r\n;"); p.pos < len(p.text); p.skip(" \t\r\n;") {
		first := p.word()
		switch key := first.bare(); {
		case key != "" && slices.Contains(closers, key):
			return commands, key
		case slices.Contains([]string{"then", "elif", "else", "fi", "do", "done", "{", "}"}, key):
			p.fail("unexpected " + key)
		case key == "if":
			commands = append(commands, p.conditional())
		case key == "for" || key == "while" || key == "until":
			c := command{words: []word{first}}
			c.condition, _ = p.list("do")
			c.body, _ = p.list("done")
			commands = append(commands, c)
		default:
			commands = append(commands, p.simple(first))
		}
	}
	if last := closers[len(closers)-1]; last != "" {
		p.fail("missing " + last)
	}
	return commands, ""
}

func (p *parser) conditional() command {
	c := command{words: []word{{{text: "if"}}}}
	c.condition, _ = p.list("then")
	var closer string
	switch c.body, closer = p.list("elif", "else", "fi"); closer {
	case "elif":
		p.depth++
		c.otherwise = []command{p.conditional()}
		p.depth--
	case "else":
		c.otherwise, _ = p.list("fi")
	}
	return c
}

func (p *parser) simple(first word) command {
	c := command{words: []word{first}}
	blank := " \t\r"
	if first.bare() == "function" {
		blank += "\n" // its block may start on the next line
	}
	for p.skip(blank); p.pos < len(p.text) && !strings.ContainsRune("\n;}", rune(p.text[p.pos])); p.skip(blank) {
		w := p.word()
		if w.bare() == "{" {
			c.body, _ = p.list("}")
			break
		}
		c.words = append(c.words, w)
	}
	return c
}

// skip passes over the given characters, comments and escaped line ends.
func (p *parser) skip(blank string) {
	for p.pos < len(p.text) {
		switch rest := p.text[p.pos:]; {
		case strings.IndexByte(blank, rest[0]) >= 0:
			p.pos++
		case strings.HasPrefix(rest, "\\\n"):
			p.pos += 2
		case rest[0] == '#':
			comment, _, _ := strings.Cut(rest, "\n")
			p.pos += len(comment)
		default:
			return
		}
	}
}

var variableReference = lazy.Regexp(`^\$(?:\{(\w+|[?#@*])\}|(\w+|[?#@*]))`)

// word reads one word. A brace outside quotes is a word of its own.
func (p *parser) word() (w word) {
	if c := p.text[p.pos]; c == '{' || c == '}' {
		p.pos++
		return word{{text: string(c)}}
	}
	for quoted := false; p.pos < len(p.text) || quoted; {
		if p.pos >= len(p.text) {
			p.fail("missing closing quote")
			break
		}
		rest := p.text[p.pos:]
		if !quoted && strings.IndexByte(" \t\r\n;{}", rest[0]) >= 0 {
			break
		}
		if rest[0] == '"' {
			quoted = !quoted
			w = append(w, fragment{quoted: true})
			p.pos++
			continue
		}
		w = append(w, p.fragment(rest, quoted))
	}
	return w
}

func (p *parser) fragment(rest string, quoted bool) fragment {
	switch {
	case rest[0] == '\'' && !quoted:
		text, _, closed := strings.Cut(rest[1:], "'")
		if p.pos += len(text) + 2; !closed {
			p.fail("missing closing quote")
		}
		return fragment{text: text, quoted: true}
	case rest[0] == '\\' && len(rest) > 1 && (!quoted || strings.IndexByte("$\"\\\n", rest[1]) >= 0):
		p.pos += 2
		return fragment{text: strings.Trim(rest[1:2], "\n"), quoted: true}
	case rest[0] == '$':
		if m := variableReference().FindStringSubmatch(rest); m != nil {
			p.pos += len(m[0])
			return fragment{text: m[1] + m[2], variable: true, quoted: quoted}
		}
	}
	n := 1 + strings.IndexAny(rest[1:], " \t\r\n;{}\"'\\$")
	n = cmp.Or(n, len(rest))
	p.pos += n
	return fragment{text: rest[:n], quoted: quoted}
}

// expand replaces variables. As in a shell, an unquoted value is split at blanks and vanishes if it is empty.
func expand(words []word, vars map[string]string) (args []string) {
	for _, w := range words {
		var arg strings.Builder
		open := false
		flush := func() {
			if open {
				args = append(args, arg.String())
			}
			arg.Reset()
			open = false
		}
		for _, f := range w {
			text := f.text
			if f.variable {
				text = vars[text]
			}
			parts := []string{text}
			if f.variable && !f.quoted {
				parts = strings.Split(text, " ")
			}
			for i, part := range parts {
				if i > 0 {
					flush()
				}
				arg.WriteString(part[:min(len(part), max(0, maxWord-arg.Len()))])
				open = open || part != "" || f.quoted
			}
		}
		flush()
	}
	return args
}

// maxWord bounds an expanded word, which a script can double with each line.
const maxWord = 16 << 10
