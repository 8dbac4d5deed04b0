package lifetime

import (
	"fmt"
	"slices"
	"strings"
)

// variables is the scope of a place in a function: a variable stands for what was assigned to it
// before, whichever way the code has come.
type variables struct {
	in    *version
	f     *function
	given map[string]func() size // parameters, where the call is known
	until int                    // the place
	terms *int                   // read so far, which bounds the work
}

func (v *variables) value(name string) size {
	if text := v.in.macro(name); text != "" && text != name {
		return v.measure(strings.Fields(text))
	}
	var values []size
	if given, ok := v.given[name]; ok {
		values = append(values, given())
	} else if i := slices.Index(v.f.params, name); i >= 0 {
		values = append(values, input(fmt.Sprint("parameter ", i)))
	}
	for _, a := range v.f.assigned() {
		if a.to != name || a.at >= v.until || v.f.pointers()[name] != "" {
			continue
		}
		earlier := *v
		earlier.until = a.at
		if s := earlier.measure(a.value); slices.Contains(a.value, name) { // it includes the earlier values
			values = []size{s}
		} else if !s.equal(constant(0)) && !slices.ContainsFunc(values, s.equal) {
			values = append(values, s)
		}
	}
	var sum int64
	for _, s := range values {
		sum += s.eval(arbitrary)
	}
	switch len(values) {
	case 0:
		return input(v.in.name(name))
	case 1:
		return values[0]
	}
	return input(fmt.Sprint("one of ", sum))
}

// assigned is a value that a function gives to a variable of its own.
type assigned struct {
	to    string
	at    int
	value []string
}

// assigned lists them in their order.
func (f *function) assigned() []assigned {
	if f.values != nil {
		return f.values
	}
	f.values = []assigned{}
	for i := 0; i+1 < len(f.body); i++ {
		name, sign := f.body[i], f.body[i+1]
		if !isName(name) || i > 0 && (f.body[i-1] == "->" || f.body[i-1] == ".") {
			continue
		}
		switch {
		case sign == "=":
			f.values = append(f.values, assigned{name, i, f.expression(i + 2)})
		case sign == "++" || sign == "--":
			f.values = append(f.values, assigned{name, i, []string{name, sign[:1], "1"}})
		case len(sign) > 1 && sign[len(sign)-1] == '=' && !strings.ContainsAny(sign[:1], "=!<>") || sign == "<<=" || sign == ">>=":
			value := slices.Concat([]string{name, sign[:len(sign)-1], "("}, f.expression(i+2), []string{")"})
			f.values = append(f.values, assigned{name, i, value})
		}
	}
	for _, c := range f.calls() {
		for i, arg := range c.args {
			if len(arg) != 2 || arg[0] != "&" || !isName(arg[1]) {
				continue
			}
			value := f.body[c.at:min(c.end+1, len(f.body))]
			signs := map[string]string{"check_mul_overflow": "*", "check_add_overflow": "+", "check_sub_overflow": "-"}
			if sign := signs[c.name]; sign != "" && i == 2 {
				value = slices.Concat([]string{"("}, c.args[0], []string{")", sign, "("}, c.args[1], []string{")"})
			}
			f.values = append(f.values, assigned{arg[1], c.at, value})
		}
	}
	slices.SortStableFunc(f.values, func(a, b assigned) int { return a.at - b.at })
	return f.values
}

// expression is what stands from a place up to the end of it.
func (f *function) expression(from int) []string {
	depth := 0
	for i := from; i < len(f.body); i++ {
		switch f.body[i] {
		case "(", "[", "{":
			depth++
		case ")", "]", "}":
			if depth--; depth < 0 {
				return f.body[from:i]
			}
		case ";", ",":
			if depth == 0 {
				return f.body[from:i]
			}
		}
	}
	return f.body[from:]
}

// pointers says to which structure each of the function's pointers leads.
func (f *function) pointers() map[string]string {
	if f.leads != nil {
		return f.leads
	}
	f.leads = map[string]string{}
	for _, words := range [][]string{f.head, f.body} {
		kind := ""
		for i, w := range words {
			switch {
			case (w == "struct" || w == "union") && i+1 < len(words):
				kind = w + " " + words[i+1]
			case w == ";" || w == "{" || w == "(" || w == ")" || w == "=":
				if w != "=" {
					kind = ""
				}
			case kind != "" && isName(w) && words[i-1] == "*":
				f.leads[w] = kind
			}
		}
	}
	return f.leads
}
