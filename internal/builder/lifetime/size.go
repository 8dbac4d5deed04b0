package lifetime

import (
	"fmt"
	"hash/fnv"
	"slices"
	"strconv"
	"strings"
)

// size is the length of an allocation as a function of its inputs: parameters, members, macros of
// other files and sizes of types. Sizes are compared by evaluating them with arbitrary values for the inputs.
type size struct {
	inputs []string
	eval   func(value func(input string) int64) int64
}

func constant(n int64) size { return size{eval: func(func(string) int64) int64 { return n }} }

func input(name string) size {
	return size{[]string{name}, func(value func(string) int64) int64 { return value(name) }}
}

// arbitrary returns a positive number that depends only on the text.
func arbitrary(text string) int64 {
	h := fnv.New32a()
	h.Write([]byte(text))
	return int64(h.Sum32()>>8) + 2
}

func (s size) equal(t size) bool { return s.eval(arbitrary) == t.eval(arbitrary) }

// extends reports whether s is certainly another length than t: it is computed differently from the
// same inputs, or it is t with a further term or factor. A size from other inputs may have the same value.
func (s size) extends(t size) bool {
	if s.equal(t) || slices.ContainsFunc(t.inputs, func(in string) bool { return !slices.Contains(s.inputs, in) }) {
		return false
	}
	without := func(neutral int64) int64 {
		return s.eval(func(in string) int64 {
			if slices.Contains(t.inputs, in) {
				return arbitrary(in)
			}
			return neutral
		})
	}
	return without(0) == s.eval(arbitrary) || without(0) == t.eval(arbitrary) || without(1) == t.eval(arbitrary)
}

func (s size) with(op string, t size) size {
	return size{slices.Concat(s.inputs, t.inputs), func(value func(string) int64) int64 {
		switch a, b := s.eval(value), t.eval(value); {
		case op == "+":
			return a + b
		case op == "-":
			return a - b
		case op == "*":
			return a * b
		case op == "/" && b > 0:
			return a / b
		case op == "<<" && b >= 0 && b < 32:
			return a << b
		case op == ">>" && b >= 0 && b < 32:
			return a >> b
		default:
			return arbitrary(fmt.Sprint(a, op, b))
		}
	}}
}

// precedence lists the binary operators, from those that bind least.
var precedence = [][]string{{"?", ":", "||", "&&", "|", "^", "&", "==", "!=", "<", ">", "<=", ">=", "="}, {"<<", ">>"}, {"+", "-"}, {"*", "/", "%"}}

// measure reads an expression of C.
func (v *variables) measure(words []string) size {
	const maxTerms = 1000
	words = bare(words)
	if *v.terms++; len(words) == 0 || *v.terms > maxTerms {
		return constant(0)
	}
	for level, operators := range precedence {
		if at := operator(words, operators...); at >= 0 {
			s := v.measure(words[:at]).with(words[at], v.measure(words[at+1:]))
			if level == 0 { // a choice may give the old value in every case that occurs
				s = s.with("*", input(words[at]))
			}
			return s
		}
	}
	first, last := words[0], len(words)-1
	n, err := strconv.ParseInt(strings.TrimRight(first, "uUlL"), 0, 64)
	switch {
	case last == 0 && err == nil:
		return constant(n)
	case last == 0:
		return v.value(first)
	case first == "sizeof":
		return input(sizeOf(words[1:], v.f))
	case isName(first) && words[1] == "(" && closing(words, 1) == last:
		return v.computed(first, arguments(words[2:last]))
	case isMember(words, last):
		return input("." + words[last])
	}
	return input(spelled(words))
}

// computed knows the kernel's overflow-checked arithmetic. The result of any other function is an input.
func (v *variables) computed(name string, args [][]string) size {
	if len(args) == 3 && (name == "struct_size" || name == "flex_array_size") {
		s := v.measure(args[2]).with("*", input(sizeOf(slices.Concat([]string{"*"}, args[0], []string{"->"}, args[1]), v.f)))
		if name == "struct_size" {
			s = s.with("+", input(sizeOf(slices.Concat([]string{"*"}, args[0]), v.f)))
		}
		return s
	}
	op := map[string]string{"array_size": "*", "array3_size": "*", "size_mul": "*", "size_add": "+", "size_sub": "-"}[name]
	s := constant(1)
	for i, arg := range args {
		if i == 0 {
			s = v.measure(arg)
		} else {
			s = s.with(op, v.measure(arg))
		}
	}
	if op == "" {
		s = s.with(name, constant(0)).with("*", input(v.in.name(name)+"()"))
	}
	return s
}

// operator finds the last of some binary operators outside of brackets; -1 if there is none.
func operator(words []string, operators ...string) int {
	depth := 0
	for i := len(words) - 1; i > 0; i-- {
		switch words[i] {
		case ")", "]", "}":
			depth++
		case "(", "[", "{":
			depth--
		default:
			if depth == 0 && slices.Contains(operators, words[i]) && operand(words[i-1]) && !castEnds(words, i-1) {
				return i
			}
		}
	}
	return -1
}

// operand says that a word may end one, so that a sign behind it stands between two.
func operand(w string) bool {
	return w == ")" || w == "]" || isName(w) && w != "sizeof" && w != "return" || w[0] >= '0' && w[0] <= '9'
}

// castEnds says that the bracket at a place closes a type, as in (size_t)*p.
func castEnds(words []string, at int) bool {
	if words[at] != ")" {
		return false
	}
	open := opening(words, at)
	return open >= 0 && (open == 0 || !isName(words[open-1])) && isType(words[open+1:at])
}

var typeWords = strings.Fields("struct union enum signed char void const bool __force __user")

func isType(words []string) bool {
	return len(words) > 0 && (integer(words[0]) || slices.Contains(typeWords, words[0]) || words[len(words)-1] == "*" || len(words) == 1 && strings.HasSuffix(words[0], "_t"))
}

// bare takes off brackets and casts around an expression.
func bare(words []string) []string {
	for len(words) > 1 && words[0] == "(" {
		end := closing(words, 0)
		switch {
		case end == len(words)-1:
			words = words[1:end]
		case end < len(words) && isType(words[1:end]) && operator(words, "+", "-", "*", "/", "%", "<<", ">>", "?", "|", "&") < 0:
			words = words[end+1:]
		default:
			return words
		}
	}
	return words
}

func sizeOf(words []string, f *function) string {
	words = bare(words)
	if end := len(words); end > 2 && words[end-1] == "]" { // an element is what the array leads to
		words = slices.Concat([]string{"*"}, words[:max(opening(words, end-1), 0)])
	}
	if len(words) > 1 && words[0] == "*" {
		words = slices.Concat(words[:1], bare(words[1:]))
		if kind := f.pointers()[words[1]]; kind != "" && len(words) == 2 {
			return "sizeof(" + kind + ")"
		}
	}
	return "sizeof(" + strings.Join(words, " ") + ")"
}
