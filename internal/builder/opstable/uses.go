package opstable

import (
	"slices"
	"strings"
)

// useKind says what code does with a function pointer.
type useKind int

const (
	escape   useKind = iota // anything that is not listed below
	harmless                // an initializer, a log message, sizeof
	call
	test // for NULL
	write
	load // into a local variable that is only tested and called
)

// use is one access to the pointer.
type use struct {
	kind            useKind
	at, first, last int  // the tokens of the name, and of the whole expression
	reloads         bool // READ_ONCE keeps the compiler from sharing the load
	tested          bool // the variable of a load is tested for NULL
}

// classify returns the use of the member at a token.
func (s *source) classify(i int) use {
	u := s.access(i)
	if variable := u.first - 2; u.kind == escape && s.is(u.first-1, "=") && s.is(u.last+1, ";") && s.local(variable) {
		kinds := s.laterUses(variable, u.last)
		if slices.Contains(kinds, call) && !slices.Contains(kinds, escape) {
			u.kind, u.tested = load, slices.Contains(kinds, test)
		}
	}
	return u
}

// access classifies a member or a variable by the tokens around it.
func (s *source) access(i int) use {
	u := use{at: i, first: s.start(i), last: i}
	if s.is(u.first-1, "(") && s.is(i+1, ")") && transparent(s.text(u.first-2)) {
		u.first, u.last, u.reloads = u.first-2, i+1, true
	}
	before, after, callee := u.first-1, u.last+1, s.callee(u.first)
	switch {
	case s.is(u.first, "{", ",", "endif", "else"), s.is(before, "ifdef", "ifndef"): // a designated initializer
		u.kind = harmless
	case s.is(after, "("), s.is(before, "(", "*") && s.is(after, ")") && s.is(after+1, "(") && !s.is(before-1, "if"),
		s.is(before, "(") && strings.HasPrefix(callee, "INDIRECT_CALL"):
		u.kind = call
	case s.is(after, "="):
		u.kind = write
	case s.tests(before, after):
		u.kind = test
	case callee == "sizeof", callee == "typeof", containsAny(callee, "printk", "printf"), strings.HasPrefix(callee, "pr_"), strings.HasPrefix(callee, "trace_"):
		u.kind = harmless
	}
	return u
}

// tests reports whether the expression between two tokens is only compared with NULL.
func (s *source) tests(before, after int) bool {
	switch {
	case s.is(after, "==", "!="):
		return s.is(after+1, "NULL", "0")
	case s.is(before, "==", "!="):
		return s.is(before-1, "NULL", "0")
	case s.is(after, "?"):
		return !s.is(after+1, ":")
	case s.is(before, "(") && s.is(after, ")"):
		return s.is(before-1, "if", "likely", "unlikely", "WARN_ON", "WARN_ON_ONCE", "BUG_ON", "!", "&&", "||")
	}
	return s.is(before, "!", "&&", "||") || s.is(after, "&&", "||")
}

// local reports whether a token names a variable that its function declares, and not as static.
func (s *source) local(i int) bool {
	if !s.word(i) || s.member(i) || s.is(i-1, "*") {
		return false
	}
	declared, depth := -1, 0
	first := i
	for s.sameScope(first-1, i) {
		first--
	}
	for j := first; j <= i && declared < 0; j++ {
		switch {
		case s.is(j, "{"):
			depth++
		case s.is(j, "}"):
			depth--
		case depth > 0 && s.is(j, s.text(i)) && !s.member(j):
			declared = j
		}
	}
	for j := declared; !s.is(j, "", ";", "{"); j-- {
		if s.is(j, "static") {
			return false
		}
	}
	return s.word(declared-1) || s.is(declared-1, "*")
}

// laterUses classifies the uses of a variable from a token to the end of the function.
func (s *source) laterUses(variable, from int) []useKind {
	var kinds []useKind
	for i := from + 1; s.sameScope(i, variable); i++ {
		if s.is(i, s.text(variable)) && !s.member(i) {
			kinds = append(kinds, s.access(i).kind)
		}
	}
	return kinds
}

// guards reports whether a test and a call share one load of the pointer. The compiler loads it again
// after a call, a barrier or a store to memory, and in each round of a loop.
func (s *source) guards(t, c use) bool {
	if t.kind != test || c.kind != call || t.reloads || c.reloads || !s.sameScope(t.at, c.at) {
		return false
	}
	stored := false
	for i := t.last + 1; i < c.first; i++ {
		switch {
		case s.is(i, "do", "while", "++", "--"), s.is(i, ";", "&&", "||", ")") && stored:
			return false
		case s.is(i, "="):
			toVariable := s.word(i-1) && !s.member(i-1) && !s.is(i-2, "*")
			stored = stored || !toVariable
		case s.is(i, "likely", "unlikely", "sizeof", "IS_ERR", "ERR_PTR", "PTR_ERR"), strings.HasPrefix(s.text(i), "INDIRECT_CALL"):
		case s.word(i) && s.is(i+1, "("):
			return false
		}
	}
	return true
}
