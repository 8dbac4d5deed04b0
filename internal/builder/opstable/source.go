package opstable

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"text/scanner"
	"unicode"
)

// token is a word or an operator of C source.
type token struct {
	text string
	line int
	// scope numbers the functions and other definitions, which end with a brace in the first column.
	// Counting braces would fail where the branches of an #ifdef each open one.
	scope int
}

// source is a tokenized file. Macros are not expanded.
type source struct {
	path         string
	tokens       []token
	declarations map[string][]declaration // by name, in order
}

// declaration is a variable, member or function whose type is a struct or a pointer to one.
type declaration struct {
	at     int
	tag    string
	stars  int // levels of indirection
	global bool
	owners []string // the structs around a member; "" for an unnamed one
}

var pairs = []string{"->", "==", "!=", "<=", ">=", "&&", "||", "++", "--"}

func parse(f File) *source {
	s := &source{path: f.Path, declarations: map[string][]declaration{}}
	var in scanner.Scanner
	in.Init(bytes.NewReader(f.Text))
	in.Mode &^= scanner.ScanRawStrings
	in.Whitespace |= 1 << '\f'
	in.Error = func(*scanner.Scanner, string) {} // it applies Go's rules to C's literals
	scope := 0
	for kind := in.Scan(); kind != scanner.EOF; kind = in.Scan() {
		t := token{in.TokenText(), in.Line, scope}
		switch {
		case kind == '\\':
			continue
		case kind == '}' && in.Column == 1:
			scope++
		case kind > 0 && slices.Contains(pairs, t.text+string(in.Peek())):
			t.text += string(in.Next())
		}
		s.tokens = append(s.tokens, t)
	}
	s.findDeclarations()
	return s
}

func (s *source) findDeclarations() {
	var owners []string
	depth := 0
	for i, t := range s.tokens {
		if !s.sameScope(i-1, i) || depth <= 0 {
			depth, owners = 0, nil
		}
		switch t.text {
		case "{":
			depth++
			if s.is(i-1, "struct", "union") {
				owners = append(owners, "")
			} else if s.is(i-2, "struct", "union") {
				owners = append(owners, s.text(i-1))
			}
		case "(":
			depth++
		case "}", ")":
			depth--
		case "struct", "union":
			if s.word(i + 1) {
				s.declare(i+2, declaration{tag: s.text(i + 1), global: depth == 0, owners: slices.Clone(owners)})
			}
		}
	}
}

// declare records the declarators that start at a token.
func (s *source) declare(i int, d declaration) {
	for {
		for d.stars = 0; s.is(i, "*", "const", "volatile") || s.attribute(i); i++ {
			if s.is(i, "*") {
				d.stars++
			}
		}
		if !s.word(i) {
			return
		}
		d.at = i
		s.declarations[s.text(i)] = append(s.declarations[s.text(i)], d)
		if !s.is(i+1, ",") || !s.is(i+2, "*") {
			return
		}
		i += 2
	}
}

// attribute reports whether a token is an annotation, such as __rcu, before a declarator.
func (s *source) attribute(i int) bool {
	return strings.HasPrefix(s.text(i), "__") && (s.is(i+1, "*") || s.word(i+1))
}

// tagOf returns the struct with which the file declares the identifier at a token, or "".
func (s *source) tagOf(i int) string { return s.declarationOf(i).tag }

func (s *source) declarationOf(i int) declaration {
	if s.member(i) {
		return declaration{}
	}
	for _, d := range slices.Backward(s.declarations[s.text(i)]) {
		visible := d.global || s.sameScope(d.at, i)
		if d.at <= i && visible {
			return d
		}
	}
	return declaration{}
}

func (s *source) text(i int) string {
	if i < 0 || i >= len(s.tokens) {
		return ""
	}
	return s.tokens[i].text
}

func (s *source) is(i int, texts ...string) bool { return slices.Contains(texts, s.text(i)) }

// word reports whether a token is an identifier, and not a keyword that can precede an expression.
func (s *source) word(i int) bool {
	if s.is(i, "", "if", "else", "return", "while", "do", "endif") {
		return false
	}
	first := rune(s.text(i)[0])
	return first == '_' || unicode.IsLetter(first)
}

// member reports whether a token follows a member operator.
func (s *source) member(i int) bool { return s.is(i-1, "->", ".") }

func (s *source) sameScope(i, j int) bool {
	return s.text(i) != "" && s.text(j) != "" && s.tokens[i].scope == s.tokens[j].scope
}

func (s *source) place(i int) string { return fmt.Sprintf("%s:%d", s.path, s.tokens[i].line) }

// opening returns the innermost parenthesis or bracket that is open before a token, or -1.
func (s *source) opening(i int) int {
	depth := 0
	for i--; !s.is(i, "", ";"); i-- {
		switch {
		case s.is(i, ")", "]"):
			depth++
		case s.is(i, "(", "[") && depth == 0:
			return i
		case s.is(i, "(", "["):
			depth--
		}
	}
	return -1
}

// callee returns the function or macro to which a token is passed, or "".
func (s *source) callee(i int) string {
	if name := s.opening(i) - 1; s.word(name) {
		return s.text(name)
	}
	return ""
}

// start returns the first token of the postfix expression, such as a->b[1].c, that ends at a token.
func (s *source) start(i int) int {
	for {
		switch {
		case s.is(i, ")", "]"):
			i = s.opening(i)
			if !s.word(i-1) && !s.is(i, "[") {
				return i
			}
			i--
		case s.member(i):
			i -= 2
		default:
			return i
		}
	}
}
