package lifetime

import (
	"slices"
	"strings"
)

// usesAnew says that a function does something else than before with what members hold. Code that does
// what it did is as good as the old with a buffer of the old length.
func (p *pair) usesAnew(name string, members []string) bool {
	return !slices.Equal(p.before.uses(p.before.source.functions[name], members), p.after.uses(p.after.source.functions[name], members))
}

// uses lists the statements that mention members, each with what its variables may hold, sorted. Those that
// allocate are left out: their size is compared by itself.
func (v *version) uses(f *function, members []string) []string {
	if f == nil {
		return nil
	}
	var out []string
	start := 0
	for end, w := range f.body {
		if w != ";" && w != "{" && w != "}" {
			continue
		}
		words := f.body[start:end]
		start = end + 1
		if slices.ContainsFunc(members, func(m string) bool { return slices.Contains(words, m) }) && !asks(words) {
			out = append(out, v.said(f, words))
		}
	}
	slices.Sort(out)
	return out
}

// said is a statement, with all that its variables are given.
func (v *version) said(f *function, words []string) string {
	var out strings.Builder
	write := func(words []string) {
		for _, w := range words {
			out.WriteString(v.name(w) + " ")
		}
	}
	write(words)
	for _, a := range f.assigned() {
		if slices.Contains(words, a.to) && !asks(a.value) {
			write(a.value)
		}
	}
	return out.String()
}

// asks says that words call an allocator.
func asks(words []string) bool {
	return slices.ContainsFunc((&function{body: words}).calls(), func(c call) bool { _, ok := allocatorOf(c); return ok })
}
