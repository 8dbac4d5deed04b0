package lifetime

import (
	"cmp"
	"slices"
	"strings"
)

// allocation is memory that a function asks for.
type allocation struct {
	stays   bool // it outlives the function
	kind    kind
	size    size
	written string   // the size as the call has it
	guessed bool     // see allocator
	text    bool     // it says itself where it ends
	of      string   // the structure that it holds, if the code says so
	places  []string // members in which it is kept; none if it is returned, or handed on
	at      int
	within  string // the function that allocates, if it is another
}

// allocations lists them, also those of functions of the same file that are told the size.
func (v *version) allocations(f *function, given map[string]func() size, depth int) []allocation {
	const deepest = 2
	if f == nil {
		return nil
	}
	var out []allocation
	for _, c := range f.calls() {
		in := &variables{in: v, f: f, given: given, until: c.at, terms: new(int)}
		if from, ok := allocatorOf(c); ok && v.source.functions[c.name] == nil {
			out = append(out, f.allocation(c, from, in))
			continue
		}
		callee := v.source.functions[c.name]
		if callee == nil || callee == f || depth == deepest {
			continue
		}
		args := map[string]func() size{}
		for i, name := range callee.params {
			if i < len(c.args) {
				args[name] = func() size { return in.measure(c.args[i]) } // few callees allocate
			}
		}
		for _, a := range v.allocations(callee, args, depth+1) {
			if len(a.places) == 0 {
				var stays bool
				a.places, stays = f.keeps(c)
				a.stays = a.stays && stays
			}
			a.at = c.at
			a.within = cmp.Or(a.within, c.name)
			out = append(out, a)
		}
	}
	return out
}

func (f *function) allocation(c call, from allocator, in *variables) allocation {
	a := allocation{kind: kindOf(from.kind, c), size: constant(1), at: c.at, guessed: from.guessed}
	a.places, a.stays = f.keeps(c)
	var factors []string
	for _, i := range from.size {
		if i < len(c.args) {
			a.size, factors = a.size.with("*", in.measure(c.args[i])), append(factors, spelled(c.args[i]))
		}
	}
	a.written = strings.Join(factors, " * ")
	if from.typed && len(c.args) > 0 {
		a.size = a.size.with("*", input(sizeOf(c.args[0], f)))
	}
	if c.at > 1 && f.body[c.at-1] == "=" {
		a.of = f.pointers()[f.body[c.at-2]]
	}
	a.text = strings.Contains(c.name, "str") || strings.Contains(c.name, "nul") || strings.Contains(c.name, "printf")
	return a
}

// keeps says in which members the result of a call is kept, and whether it outlives the function at all.
func (f *function) keeps(c call) (places []string, stays bool) {
	at := c.at - 1
	for at >= 0 && f.body[at] == ")" && isType(f.body[opening(f.body, at)+1:at]) { // a cast
		at = opening(f.body, at) - 1
	}
	if at < 1 || f.body[at] != "=" {
		return nil, true // returned, or handed on
	}
	if f.releasedAtScopeEnd(at + 1) {
		return nil, false
	}
	if member := f.member(at - 1); member != "" {
		return []string{member}, true
	}
	variable := f.body[at-1]
	if !isName(variable) || at > 2 && f.body[at-2] == "*" && !isName(f.body[at-3]) { // *result = kmalloc()
		return nil, true
	}
	return f.kept(variable, c.end), !f.dropped(variable, c)
}

// member is that of an object which the words up to a place name, "" if they name none.
func (f *function) member(at int) string {
	for at > 0 && f.body[at] == "]" {
		at = opening(f.body, at) - 1
	}
	if at < 1 || f.body[at-1] != "->" && f.body[at-1] != "." {
		return ""
	}
	return f.body[at]
}

func isMember(words []string, at int) bool {
	return at > 0 && (words[at-1] == "->" || words[at-1] == ".")
}

// kept lists the members to which a variable is assigned behind a place.
func (f *function) kept(variable string, from int) []string {
	var out []string
	for i := from; i+2 < len(f.body); i++ {
		if f.body[i] == "=" && f.body[i+1] == variable && (f.body[i+2] == ";" || f.body[i+2] == ",") {
			if m := f.member(i - 1); m != "" && !slices.Contains(out, m) {
				out = append(out, m)
			}
		}
	}
	return out
}

// dropped reports whether a function frees the variable that holds an allocation before every exit.
func (f *function) dropped(variable string, allocation call) bool {
	steps := []step{{allocation.at, []int{1}}}
	for _, c := range f.calls() {
		if releases[c.name] != "" && hasArgument(c, variable) && c.at > allocation.at {
			steps = append(steps, step{c.at, []int{-1}})
		}
	}
	return f.balance(steps).high <= 0
}
