package elfdiff

import (
	"slices"
	"strings"
	"testing"
)

func TestFolded(t *testing.T) {
	const twins = `noinline int a(int x) { return printk("twin %d %d", x, x * 3) + x; } static noinline int b(int x) { return printk("twin %d %d", x, x * 3) + x; }
		int use(int x) { return b(x) + 1; } int other(int x) { return a(x) + 2; }`
	const alias = `int a(int x) { return printk("a") + x; } extern int b(int x) __attribute__((alias("a"))); int use(int x) { return printk("use") + x; }`
	for _, tt := range []struct {
		name, source, old, new string
		unhooked               []string
		changed, added         []string
		refused                []Class
	}{
		{name: "one of a pair", source: twins, old: `static noinline int b(int x) {`, new: `static noinline int b(int x) { if (!x) return 0;`,
			changed: []string{"use"}, added: []string{"b"}},
		{name: "the one that others know", source: twins, old: `noinline int a(int x) {`, new: `noinline int a(int x) { if (!x) return 0;`,
			changed: []string{"a", "use"}, added: []string{"b"}},
		{name: "both alike", source: strings.ReplaceAll(twins, "x * 3", "x * 5"), old: "x * 5", new: "x * 7", changed: []string{"a"}},
		{name: "one becomes the other", source: strings.Replace(twins, `b(int x) {`, `b(int x) { if (!x) return 0;`, 1), old: "if (!x) return 0;", new: "", changed: []string{"b"}},
		{name: "one becomes the other, which a table has", source: strings.Replace(twins, `b(int x) {`, `b(int x) { if (!x) return 0;`, 1) + " int (*ops[])(int) = { b };",
			old: "if (!x) return 0;", new: "", changed: []string{"b"}},
		{name: "two names that others know", source: alias, old: `extern int b(int x) __attribute__((alias("a")));`, new: `int b(int x) { return printk("b") + x; }`,
			refused: []Class{ClassNoHook}},
		{name: "two names, the callers replaced", source: alias, old: `extern int b(int x) __attribute__((alias("a")));`, new: `int b(int x) { return printk("b") + x; }`,
			unhooked: []string{"b"}, added: []string{"b"}},
		{name: "a second name", source: `int a(int x) { return printk("a") + x; } int b(int x) { return printk("b") + x; }`,
			old: `int b(int x) { return printk("b") + x; }`, new: `extern int b(int x) __attribute__((alias("a")));`, changed: []string{"b"}},
		{name: "constants of one address", source: `extern const int one[2]; const int one[2] = { 3, 4 }; extern const int two[2] __attribute__((alias("one"))); int f(int x) { return one[x & 1]; }`,
			old: `extern const int two[2] __attribute__((alias("one")));`, new: `extern const int two[2]; const int two[2] = { 3, 5 };`, refused: []Class{ClassData}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			if !strings.Contains(tt.source, tt.old) {
				t.Fatal("the change does not apply")
			}
			n := 1
			if tt.name == "both alike" {
				n = 2
			}
			o, p := read(t, original(t, "gcc", prelude+tt.source, kernelFlags...)), read(t, compile(t, prelude+strings.Replace(tt.source, tt.old, tt.new, n)))
			d, err := Compare(o, p, Options{Unhooked: tt.unhooked})
			if err != nil {
				t.Fatal(err)
			}
			var classes []Class
			for _, r := range d.Refusals {
				classes = append(classes, r.Class)
			}
			if !slices.Equal(slices.Compact(classes), tt.refused) {
				t.Fatalf("refused %v, want %v", d.Refusals, tt.refused)
			}
			if tt.refused == nil {
				sameNames(t, "changed", names(d.Changed), tt.changed)
				sameNames(t, "new", names(d.New), tt.added)
				checkChunks(t, d)
			}
		})
	}
}
