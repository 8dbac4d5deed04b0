package kbuild

import "strings"

// lineScanner reads C line by line, as far as it takes to know where a directive can stand.
type lineScanner struct {
	comment, joined bool // the next line goes on with a comment, or with the last line
	directive       bool // the line is, or goes on with, a directive
	open            int  // parentheses
	outer           []int
}

// between says that the next line is not in the middle of something.
func (s *lineScanner) between() bool { return !s.comment && !s.joined && s.open == 0 }

// read reads a line and says whether it is a directive on which it depends what the
// compiler reads next.
func (s *lineScanner) read(line string) (conditional bool) {
	line = strings.TrimRight(line, "\r\n")
	if !s.comment && !s.joined {
		word, directive := strings.CutPrefix(strings.TrimLeft(line, " \t"), "#")
		if s.directive = directive; directive {
			conditional = s.condition(strings.TrimLeft(word, " \t"))
		}
		if line == "}" || strings.HasPrefix(line, "};") {
			s.open = 0 // the end of a definition, however its parentheses were counted
		}
	}
	s.joined = strings.HasSuffix(line, "\\")
	s.text(line)
	return conditional
}

// condition keeps the count of parentheses right where only one of several parts is compiled.
func (s *lineScanner) condition(directive string) bool {
	last := len(s.outer) - 1
	switch {
	case strings.HasPrefix(directive, "if"):
		s.outer = append(s.outer, s.open)
	case strings.HasPrefix(directive, "el") && last >= 0:
		s.open = s.outer[last]
	case strings.HasPrefix(directive, "endif") && last >= 0:
		s.outer = s.outer[:last]
	default:
		return strings.HasPrefix(directive, "el") || strings.HasPrefix(directive, "endif")
	}
	return true
}

// text follows comments, literals and parentheses.
func (s *lineScanner) text(line string) {
	quote := byte(0)
	for i := 0; i < len(line); i++ {
		two := line[i:min(i+2, len(line))]
		switch c := line[i]; {
		case s.comment:
			if two == "*/" {
				s.comment = false
				i++
			}
		case quote != 0:
			if c == '\\' {
				i++
			} else if c == quote {
				quote = 0
			}
		case two == "//":
			return
		case two == "/*":
			s.comment = true
			i++
		case c == '"' || c == '\'':
			quote = c
		case c == '(' && !s.directive:
			s.open++
		case c == ')' && !s.directive:
			s.open = max(0, s.open-1)
		}
	}
}
