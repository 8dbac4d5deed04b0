package kbuild

import (
	"slices"
	"strconv"
	"strings"
)

// macro is a macro with its body's words.
type macro struct {
	name       string
	parameters []string
	body       []string
}

// joins is what macros can make names of: by ## in their bodies, or by handing words to
// others that do.
type joins struct {
	macros     []macro             // of what others include
	sources    []macro             // of all other files
	aliases    map[string][]string // word to the macros without parameters that stand for it
	means      map[string][]string // the other way round
	shapes     map[string][]shape  // by macro
	kinds      []kind
	callers    map[string]bool     // macros that call what they are given
	parameters map[string][]string // by macro
}

// kind is a shape and the macros that have it.
type kind struct {
	shape  shape
	macros []string
}

// shape is how a macro puts a name together.
type shape []element

// element is a word of the macro's own, an argument of it, or, without either, a number.
type element struct {
	word     string
	argument int // from 1, or one of these
}

const (
	someArgument = -1
	anything     = -2
)

// maxElements ends what macros that call each other would go on with for ever.
const maxElements = 9

func newJoins() *joins {
	return &joins{aliases: map[string][]string{}, means: map[string][]string{}, callers: map[string]bool{}, parameters: map[string][]string{}, shapes: map[string][]shape{}}
}

// add takes in the macros of a text.
func (j *joins) add(macros []macro, aliases [][2]string, included bool) {
	for _, m := range macros {
		j.parameters[m.name] = append(j.parameters[m.name], m.parameters...)
	}
	if included {
		j.macros = append(j.macros, macros...)
	} else {
		j.sources = append(j.sources, macros...)
	}
	for _, a := range aliases {
		if !slices.Contains(j.aliases[a[1]], a[0]) {
			j.aliases[a[1]] = append(j.aliases[a[1]], a[0])
			j.means[a[0]] = append(j.means[a[0]], a[1])
		}
	}
}

// macrosOf lists the macros of a text that may take part in joining words, and those that
// stand for one word, each with that.
func macrosOf(text string) (macros []macro, aliases [][2]string) {
	for at := 0; ; {
		next := strings.Index(text[at:], "define")
		if next < 0 {
			return macros, aliases
		}
		at += next + len("define")
		hash := strings.TrimRight(text[max(0, at-40):at-len("define")], " \t")
		name := afterBlanks(text[at:])
		n := wordAt(name)
		if !strings.HasSuffix(hash, "#") || n == 0 {
			continue
		}
		line := logicalLine(name[n:])
		name = name[:n]
		if word := standsFor(line); word != "" {
			aliases = append(aliases, [2]string{strings.Clone(name), strings.Clone(word)})
		} else if mayJoin(line) {
			line = strings.Clone(line) // not the whole text with it
			m := macro{name: strings.Clone(name)}
			if strings.HasPrefix(line, "(") {
				list, body, _ := strings.Cut(line[1:], ")")
				m.parameters, line = parametersOf(list), body
			}
			m.body = words(line)
			macros = append(macros, m)
		}
	}
}

// standsFor is the one word that a macro without parameters is, or "".
func standsFor(line string) string {
	body := afterBlanks(line)
	word := body[:wordAt(body)]
	if word == "" || word[0] <= '9' || len(body) == len(line) {
		return ""
	}
	if after := strings.TrimLeft(body[len(word):], " \t\r\n"); after != "" && after[0] != '/' {
		return ""
	}
	return word
}

// logicalLine is a line with those that it goes on in.
func logicalLine(text string) string {
	for at := 0; ; at++ {
		n := strings.IndexByte(text[at:], '\n')
		if n < 0 {
			return text
		}
		if at += n; !strings.HasSuffix(strings.TrimRight(text[:at], "\r"), "\\") {
			return text[:at]
		}
	}
}

// mayJoin says that a macro's body has ## or calls something.
func mayJoin(body string) bool {
	called := false
	for i := 1; i < len(body); i++ {
		if c := body[i]; c == '(' && called || c == '#' && body[i-1] == '#' {
			return true
		} else if c != ' ' {
			called = isWord(c)
		}
	}
	return false
}

func parametersOf(list string) []string {
	var out []string
	for p := range strings.SplitSeq(list, ",") {
		p = strings.Trim(p, " \t\r\n\\")
		if p = strings.TrimSuffix(p, "..."); p == "" {
			p = "__VA_ARGS__"
		}
		out = append(out, strings.TrimSpace(p))
	}
	return out
}

// element tells a parameter from a word.
func (m *macro) element(word string) element {
	if i := slices.Index(m.parameters, word); i >= 0 {
		return element{argument: i + 1}
	}
	return element{word: word}
}

// joined reads what stands at a place of a list of words, with what ## adds to it, and says how
// many words that took.
func (m *macro) joined(w []string) (shape, int) {
	s, n := shape{m.element(w[0])}, 1
	for n+2 < len(w) && w[n] == "#" && w[n+1] == "#" && isWord(w[n+2][0]) {
		s, n = append(s, m.element(w[n+2])), n+3
	}
	return s, n
}

// sort puts together the macros of one shape.
func (j *joins) sort() {
	at := map[string]int{}
	for _, name := range sortedKeys(j.shapes) {
		for _, s := range j.shapes[name] {
			var key strings.Builder
			s = s.withAny().short()
			for _, e := range s {
				key.WriteString(strconv.Itoa(e.argument) + e.word + " ")
			}
			i, known := at[key.String()]
			if !known {
				i = len(j.kinds)
				at[key.String()] = i
				j.kinds = append(j.kinds, kind{shape: s})
			}
			if m := j.kinds[i].macros; len(m) == 0 || m[len(m)-1] != name {
				j.kinds[i].macros = append(m, name)
			}
		}
	}
}

// short is the shape without what is between the ends of several arguments in a row: there
// are too many ways to cut a long name into so many.
func (s shape) short() shape {
	var out shape
	for i, e := range s {
		if i > 0 && i+1 < len(s) && s[i-1].argument != 0 && e.argument != 0 && s[i+1].argument != 0 {
			if e.argument = anything; out[len(out)-1] == e {
				continue
			}
		}
		out = append(out, e)
	}
	return out
}

// split lists how a shape can make a name: what each of its elements is then.
func (j *joins) split(s shape, name string) [][]string {
	if len(s) == 0 {
		if name == "" {
			return [][]string{nil}
		}
		return nil
	}
	var heads []string
	switch {
	case s[0].word != "":
		heads = append(slices.Clone(j.means[s[0].word]), s[0].word)
	case len(s) == 1 && name != "" && (s[0].argument != 0 || strings.Trim(name, "0123456789") == ""):
		heads = []string{name}
	default:
		for n := 1; n < len(name) && (s[0].argument != 0 || name[n-1] <= '9'); n++ {
			heads = append(heads, name[:n])
		}
	}
	var out [][]string
	for _, head := range heads {
		rest, ok := strings.CutPrefix(name, head)
		if !ok {
			continue
		}
		for _, tail := range j.split(s[1:], rest) {
			out = append(out, append([]string{head}, tail...))
		}
	}
	return out
}
