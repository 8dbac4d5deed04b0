package kbuild

import "slices"

// call is one in a macro's body; without arguments, the macro stands for the other.
type call struct {
	by     *macro
	of     string
	args   [][]string
	handed bool // the other is handed on, to be called with whatever
}

// settler finds the shapes of all macros, from those that join words themselves to those
// that use them.
type settler struct {
	*joins
	calls    map[string][]call // by the macros whose shapes matter to them
	counting map[string]bool   // macros that make names which nothing else has
	fresh    []string          // macros with a new shape
	last     bool              // what has no shape by now makes no name by joining
}

// settle is called once, when all macros are known.
func (j *joins) settle() {
	t := &settler{joins: j, calls: map[string][]call{}, counting: map[string]bool{"__COUNTER__": true, "__LINE__": true}}
	for i := range j.macros {
		for _, c := range t.read(&j.macros[i]) {
			t.calls[c.of] = append(t.calls[c.of], c)
			t.within(c, c.args)
		}
	}
	for _, as := range sortedKeys(j.aliases) {
		for _, name := range j.aliases[as] {
			t.calls[as] = append(t.calls[as], call{by: &macro{name: name}, of: as})
		}
	}
	t.findCallers()
	t.spread()
	t.last = true
	t.fresh = sortedKeys(j.shapes)
	t.spread()
	t.readSources()
	j.sort()
}

// readSources finds what the macros of sources make of what is in included files, which
// takes no more than the first step: the rest is in the source itself.
func (t *settler) readSources() {
	for i := range t.sources {
		m := &t.sources[i]
		for _, c := range t.read(m) {
			for _, s := range slices.Clone(t.shapes[c.of]) {
				for _, made := range t.given(m, s, c.args) {
					t.learn(m.name, made)
				}
			}
		}
	}
}

// read learns what a macro joins itself, and returns its calls.
func (t *settler) read(m *macro) []call {
	var calls []call
	for at := 0; at < len(m.body); at++ {
		word := m.body[at]
		if !isWord(word[0]) {
			continue
		}
		if word == "__COUNTER__" || word == "__LINE__" {
			t.counting[m.name] = true
		}
		if args := arguments(m.body[at+1:]); len(args) > 0 {
			calls = append(calls, call{by: m, of: word, args: args})
		}
		s, n := m.joined(m.body[at:])
		t.learn(m.name, s)
		at += n - 1
	}
	return calls
}

// findCallers finds the macros that call a parameter, or hand it to one that does.
func (t *settler) findCallers() {
	var next []string
	found := func(m *macro) {
		if !t.callers[m.name] {
			t.callers[m.name] = true
			next = append(next, m.name)
		}
	}
	for i := range t.macros {
		m := &t.macros[i]
		for at, word := range m.body[:max(0, len(m.body)-1)] {
			if m.body[at+1] == "(" && slices.Contains(m.parameters, word) {
				found(m)
			}
		}
	}
	for ; len(next) > 0; next = next[1:] {
		for _, c := range t.calls[next[0]] {
			for _, arg := range c.args {
				if len(arg) != 1 || c.of != next[0] {
					continue
				}
				if slices.Contains(c.by.parameters, arg[0]) {
					found(c.by)
				} else {
					t.calls[arg[0]] = append(t.calls[arg[0]], call{by: c.by, of: arg[0], handed: true})
				}
			}
		}
	}
}

// within notes that a call depends on those in its arguments.
func (t *settler) within(c call, args [][]string) {
	for _, arg := range args {
		if inner := arguments(arg[min(1, len(arg)):]); len(inner) > 0 {
			t.calls[arg[0]] = append(t.calls[arg[0]], c)
			t.within(c, inner)
		}
	}
}

func (t *settler) learn(name string, s shape) {
	known := slices.ContainsFunc(t.shapes[name], func(k shape) bool { return slices.Equal(k, s) })
	if len(s) > 1 && len(s) <= maxElements && !known {
		t.shapes[name] = append(t.shapes[name], s)
		// Where all words are the macro's own, who uses it is found by its name.
		if slices.ContainsFunc(s, func(e element) bool { return e.word == "" }) {
			t.fresh = append(t.fresh, name)
		}
	}
}

func (t *settler) spread() {
	for len(t.fresh) > 0 {
		name := t.fresh[0]
		t.fresh = t.fresh[1:]
		for _, c := range t.calls[name] {
			for _, s := range slices.Clone(t.shapes[c.of]) {
				made := []shape{s}
				if c.handed {
					made[0] = s.withAny()
				} else if c.args != nil {
					made = t.given(c.by, s, c.args)
				}
				for _, s := range made {
					t.learn(c.by.name, s)
				}
			}
		}
	}
}

// withAny is the shape where nobody knows which argument is which.
func (s shape) withAny() shape {
	out := slices.Clone(s)
	for i, e := range s {
		if e.argument > 0 {
			out[i].argument = someArgument
		}
	}
	return out
}

// given lists the shapes of what a call in a macro's body makes.
func (t *settler) given(m *macro, s shape, args [][]string) []shape {
	out := []shape{nil}
	for i, e := range s {
		parts := []shape{{e}}
		if e.argument > len(args) {
			continue
		}
		if e.argument > 0 {
			parts = t.argument(m, args[e.argument-1], i == 0, i == len(s)-1)
		}
		var longer []shape
		for _, head := range out {
			for _, part := range parts {
				longer = append(longer, slices.Concat(head, part))
			}
		}
		out = longer
	}
	return out
}

// argument lists what an argument adds to a name; none if that cannot be one. Of several
// words only that at an end is joined to what is beside it.
func (t *settler) argument(m *macro, arg []string, first, last bool) []shape {
	if len(arg) > 2 && arg[0] == "#" && arg[1] == "#" {
		arg = arg[2:] // , ##__VA_ARGS__
	}
	if len(arg) == 0 {
		return []shape{nil}
	}
	if slices.ContainsFunc(arg, func(w string) bool { return t.counting[w] }) {
		return nil
	}
	if part, n := m.joined(arg); n == len(arg) {
		return []shape{part}
	}
	if inner := arguments(arg[1:]); len(inner) > 0 && isWord(arg[0][0]) {
		var out []shape
		for _, s := range t.shapes[arg[0]] {
			out = append(out, t.given(m, s, inner)...)
		}
		if len(out) == 0 && t.last {
			return []shape{{{}}, {{argument: someArgument}}} // it counts, or chooses one
		}
		return out
	}
	end := arg[0]
	if first {
		end = arg[len(arg)-1]
	}
	if isWord(end[0]) && (first || last) {
		return []shape{{m.element(end)}}
	}
	return nil
}

// arguments cuts what stands in parentheses at its commas; nil if the words begin with none.
func arguments(w []string) [][]string {
	if len(w) == 0 || w[0] != "(" {
		return nil
	}
	w = w[1:]
	out, depth, begin := [][]string{}, 0, 0
	for i, word := range w {
		switch {
		case word == "(":
			depth++
		case word == ")" && depth > 0:
			depth--
		case word == ")":
			return append(out, w[begin:i])
		case word == "," && depth == 0:
			out, begin = append(out, w[begin:i]), i+1
		}
	}
	return nil
}
