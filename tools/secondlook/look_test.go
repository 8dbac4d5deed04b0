package main

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
)

const source = `
extern int print(const char *, ...);
static int calls;
int same(int a) { return print("same %d", a) + calls; }
int fixed(int a) { calls++; return print("fixed %d", a LIMIT); }
int other(int a) { return fixed(a) LIMIT; }
`

// compile makes an object of the source, with text for LIMIT.
func compile(t *testing.T, limit string) string {
	t.Helper()
	dir := t.TempDir()
	file, out := filepath.Join(dir, "a.c"), filepath.Join(dir, "a.o")
	if err := os.WriteFile(file, []byte(source), 0o644); err != nil {
		t.Fatal(err)
	}
	if said, err := exec.CommandContext(t.Context(), "gcc", "-O2", "-fno-pie", "-fno-inline", "-ffunction-sections", "-fdata-sections", "-DLIMIT="+limit, "-c", "-o", out, file).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, said)
	}
	return out
}

func mustRead(t *testing.T, path string) *object {
	t.Helper()
	o, err := read(t.Context(), path)
	if err != nil {
		t.Fatal(err)
	}
	return o
}

// A live patch must hold every function that a change makes different, as the change makes it.
func TestFindsWhatIsLeftOut(t *testing.T) {
	if testing.Short() {
		t.Skip("needs gcc and binutils")
	}
	before, after := mustRead(t, compile(t, "")), compile(t, "+1")
	l := newLooker(nil)
	changed := l.changed(before, mustRead(t, after))
	if d := cmp.Diff([]string{"fixed", "other"}, slices.Sorted(maps.Keys(changed))); d != "" {
		t.Fatal(d)
	}
	without := filepath.Join(t.TempDir(), "without.o")
	if said, err := exec.CommandContext(t.Context(), "objcopy", "--redefine-sym", "other=left_out", after, without).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, said)
	}
	for _, tt := range []struct {
		patch   *object
		name    string
		waivers []string
		want    verdict
	}{
		{mustRead(t, after), "other", nil, there},
		{mustRead(t, without), "fixed", nil, there},
		{mustRead(t, without), "other", nil, missing},
		{mustRead(t, without), "other", []string{"other"}, waived},
		{before, "other", nil, differs},
	} {
		if got := l.find(tt.name, changed[tt.name][0], tt.patch, tt.waivers); got != tt.want {
			t.Errorf("%s is %s, want %s", tt.name, got, tt.want)
		}
	}
}
