package kbuild

import (
	"slices"
	"testing"
)

// An added header is looked for where an include leads, not by its last name alone.
func TestFinders(t *testing.T) {
	b, x, g := reachKit(t, map[string]string{
		"fs/a/own.h": "#define A 1\n", "fs/a/a.c": "#include \"own.h\"\nint a = A;\n", "fs/a/up.c": "#include \"../b/own.h\"\nint u = A;\n",
		"fs/b/own.h": "#define A 2\n", "fs/b/b.c": "#include \"own.h\"\nint b = A;\n",
	})
	for added, want := range map[string][]string{
		"fs/own.h":   nil,
		"fs/b/own.h": {"fs/a/up.c", "fs/b/b.c"},
		"fs/other.h": nil,
	} {
		got, err := b.finders(x, g.users(), map[string]bool{added: true})
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: %v, %v, want %v", added, got, err, want)
		}
	}
}
