package kbuild

import "testing"

// A name that macros put together is used by whoever calls them with the rest of it.
func TestJoinedNames(t *testing.T) {
	const macros = `
#define MIDDLE(x) FOO_##x##_BAZ
#define TWO(a, b) a##_##b
#define WRAP(x) TWO(fox, x)
#define PREFIX wolf
#define BY_PREFIX(x) TWO(PREFIX, x)
#define COUNT(x...) COUNT_(, ##x, 2, 1, 0)
#define COUNT_(z, a, b, n, ...) n
#define COUNTED(x...) TWO(bear, COUNT(x))(x)
#define ALSO_MIDDLE MIDDLE
#define EACH(f, ...) f(__VA_ARGS__)
#define MIDDLES(...) EACH(MIDDLE, __VA_ARGS__)
#define LIST(f) f(bar) f(other)
#define WHOLE elk##_hole
#define UNIQUE(x) TWO(x, __COUNTER__)
`
	for name, uses := range map[string][]string{
		"FOO_bar_BAZ": {"x = MIDDLE(bar);", "x = ALSO_MIDDLE(bar);", "MIDDLES(bar);", "x = FOO_bar_BAZ;", "#define LIST(f) f(bar) f(other)", "#define Y MIDDLE(bar)"},
		"fox_hole":    {"WRAP(hole);", "TWO(fox, hole);"},
		"wolf_hole":   {"BY_PREFIX(hole);", "TWO(PREFIX, hole);", "TWO(wolf, hole);"},
		"bear_2":      {"COUNTED(a, b);"},
		"elk_hole":    {"WHOLE;"},
	} {
		j := newJoins()
		found, aliases := macrosOf(macros)
		j.add(found, aliases, true)
		j.settle()
		h := newHunt([]string{name}, j)
		for _, text := range uses {
			if !h.in(text) || !h.among(words(text)) {
				t.Errorf("%q uses %s, which is not seen", text, name)
			}
		}
		for _, text := range []string{"f(bar, hole);", "int bar, hole, fox;", "MIDDLE(other);", "WRAP(other)", "UNIQUE(bear);", "#define M(hole, bar) (hole + bar)", "/* " + name + " */"} {
			if h.among(words(text)) {
				t.Errorf("%q is taken to use %s", text, name)
			}
		}
	}
}
