package lifetime

import (
	"maps"
	"slices"
)

// Succession is a file in three versions: the kernel's own, that of a live patch, and that of the next one.
type Succession struct{ Path, Kernel, Earlier, Next string }

// Armed is a function of which the earlier live patch has handed the address out: a timer, work or table may
// hold it, and goes on with the earlier code.
type Armed struct {
	File, Function string
	Gone           bool // the next live patch has no such function
}

// inTurn are words in names of functions that call what they are given before they return.
var inTurn = []string{"each", "iterate", "walk", "sort", "bsearch", "every", "find", "scan"}

// Superseded finds functions that are new in the earlier live patch, that it hands out, and that the next one
// changes, by themselves or by new functions that they call. The kernel's own are redirected whoever has them, and
// callbacks of the author are called by their own live patch.
func Superseded(files []Succession) []Armed {
	var out []Armed
	for _, f := range files {
		kernel, earlier, next := read(f.Kernel), read(f.Earlier), read(f.Next)
		brought := func(name string) bool {
			return earlier.functions[name] != nil && kernel.functions[name] == nil
		}
		for _, name := range slices.Sorted(maps.Keys(earlier.functions)) {
			if brought(name) && !earlier.told[name] && earlier.handsOut(name) && earlier.differs(next, name, brought, map[string]bool{}) {
				out = append(out, Armed{f.Path, name, next.functions[name] == nil})
			}
		}
	}
	return out
}

// handsOut says that a source uses a function otherwise than by calling it.
func (s *source) handsOut(name string) bool {
	if s.handed[name] {
		return true
	}
	for _, f := range s.functions {
		for i, w := range f.body {
			if w != name || i+1 < len(f.body) && f.body[i+1] == "(" || isMember(f.body, i) {
				continue
			}
			if c := f.within(i); c == nil || !hasWord(c.name, inTurn...) {
				return true
			}
		}
	}
	return false
}

// differs says that a function is another in the next version, or one that it calls of those that were brought along.
func (s *source) differs(next *source, name string, brought func(string) bool, seen map[string]bool) bool {
	f, now := s.functions[name], next.functions[name]
	if seen[name] || f == nil {
		return false
	}
	seen[name] = true
	if now == nil || !slices.Equal(f.text, now.text) {
		return true
	}
	return slices.ContainsFunc(f.body, func(w string) bool {
		return s.macros[w] != next.macros[w] || brought(w) && s.differs(next, w, brought, seen)
	})
}
