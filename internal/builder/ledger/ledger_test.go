package ledger

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/afloat-project/afloat/internal/builder/elfdiff"
)

func compile(t *testing.T, source string) *elfdiff.Object {
	t.Helper()
	gcc, err := exec.LookPath("gcc")
	if err != nil {
		t.Skip("no gcc")
	}
	file := filepath.Join(t.TempDir(), "unit.c")
	if err := os.WriteFile(file, []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	args := strings.Fields("-O2 -w -c -fno-PIE -mcmodel=kernel -mno-red-zone -fno-asynchronous-unwind-tables -fcf-protection=none -ffunction-sections -fdata-sections -pg -mfentry -mrecord-mcount -o")
	if out, err := exec.CommandContext(t.Context(), gcc, append(args, file+".o", file)...).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	object, err := os.ReadFile(file + ".o")
	if err != nil {
		t.Fatal(err)
	}
	o, err := elfdiff.Read(bytes.NewReader(object))
	if err != nil {
		t.Fatal(err)
	}
	return o
}

func accounted(t *testing.T, before, after string, forget ...string) []string {
	t.Helper()
	o, p := compile(t, before), compile(t, after)
	d, err := elfdiff.Compare(o, p, elfdiff.Options{})
	if err != nil {
		t.Fatal(err)
	}
	var replaced []Replacement
	for _, f := range d.Changed {
		if !slices.Contains(forget, f.Name) {
			replaced = append(replaced, Replacement{Name: f.Name})
		}
	}
	d.Chunks = slices.DeleteFunc(d.Chunks, func(c *elfdiff.Chunk) bool { return slices.Contains(forget, c.Name) })
	var out []string
	for _, e := range Account([]Object{{Before: o, After: p, Diff: d}}, FromDiff(d), replaced) {
		out = append(out, string(e.Fate)+" "+string(e.Kind)+" "+e.Name)
	}
	return out
}

const source = `extern int printk(const char *, ...); extern int other;
	static int count; static const char table[] = "abcdef";
	static __attribute__((noinline)) int helper(int a) { return table[a] + count++; }
	int f(int a) { return printk("f %d", a) + helper(a); }
	int g(int a) { static int once; return once++ + other + a; }`

func TestAccount(t *testing.T) {
	for _, tt := range []struct {
		name, old, new string
		forget         []string // what the builder loses
		want           []string
	}{
		{name: "the same", old: "x", new: "x"},
		{name: "a function", old: `"f %d", a`, new: `"f %d", a + 1`, want: []string{"replaced function f"}},
		{name: "a text alone", old: "f %d", new: "g %d", want: []string{"replaced function f"}},
		{name: "another variable", old: "once++ + other", new: "once++ + another", want: []string{"replaced function g"}},
		{name: "new ones", old: "return printk(", new: "static int fresh; return fresh++ + printk(", want: []string{"replaced function f", "carried variable fresh"}},
		{name: "the value of a table", old: "abcdef", new: "abcdeg", want: []string{"refused variable table"}},
		{name: "the builder loses a function", old: `"f %d", a`, new: `"f %d", a + 1`, forget: []string{"f"}, want: []string{"lost function f"}},
		{name: "the builder loses a text", old: "f %d", new: "g %d", forget: []string{"f"}, want: []string{"lost function f"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			after := strings.Replace(source, "int other;", "int other, another;", 1)
			if d := cmp.Diff(tt.want, accounted(t, source, strings.Replace(after, tt.old, tt.new, 1), tt.forget...)); d != "" {
				t.Error(d)
			}
		})
	}
}

// A static that becomes global, or changes places with others, is no difference.
func TestAccountNames(t *testing.T) {
	if got := accounted(t, source, "static int first(void) { static int once; return once++; } int (*use)(void) = first;"+source); !slices.Equal(got,
		[]string{"left function first", "left variable once", "left variable use"}) {
		t.Errorf("%v", got)
	}
	if got := accounted(t, source, strings.Replace(source, "static int count", "int count", 1)); len(got) > 0 {
		t.Errorf("%v", got)
	}
}

// The assembler resolves branches inside one section, so their bytes depend on the functions in between.
func TestAccountSharedSection(t *testing.T) {
	const shared = `#define sched __attribute__((noipa, no_reorder, section(".sched.text")))
		static sched int one(int a) { return a + 1; }
		static sched int two(int a) { return a + 2; }
		sched void grows(void) { asm(".skip 1, 0x90"); }
		sched int jumps(int a) { return two(a); }
		sched int calls(int a) { return one(a) * 3; }
		int both(int a) { return one(a) + two(a); }`
	for _, tt := range []struct{ name, old, new, forget, want string }{
		{"a neighbour grows", ".skip 1,", ".skip 30,", "", "replaced function grows"},
		{"another target", "one(a) * 3", "two(a) * 3", "", "replaced function calls"},
		{"the builder loses another target", "one(a) * 3", "two(a) * 3", "calls", "lost function calls"},
		{"another target of a short jump", "return two(a)", "return one(a)", "", "refused function jumps"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got := accounted(t, shared, strings.Replace(shared, tt.old, tt.new, 1), strings.Fields(tt.forget)...)
			if d := cmp.Diff([]string{tt.want}, got); d != "" {
				t.Error(d)
			}
		})
	}
}
