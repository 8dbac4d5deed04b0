package elfdiff

import (
	"encoding/binary"
	"slices"
	"strings"
	"testing"
)

// Each function goes on with its own variables, wherever the compiler puts its code.
func TestScopeOfInlinedFunctions(t *testing.T) {
	for _, compiler := range []string{"gcc", "clang"} {
		t.Run(compiler, func(t *testing.T) {
			flags := kernelFlags
			if compiler == "clang" {
				flags = clangFlags()
			}
			source := prelude + `
				static inline void one(int a) { static int state = 3; state += a; sink(&state); }
				static inline void two(int a) { static int state = 4; state -= a; sink(&state); }
				int f(int a) { one(a); two(a); return a; }`
			patched := strings.Replace(source, "one(a); two(a)", "two(a); one(a)", 1)
			d, err := Compare(read(t, original(t, compiler, source, flags...)), read(t, compileWith(t, compiler, patched, flags...)), Options{})
			if err != nil || len(d.Refusals) > 0 || len(d.Changed) != 1 {
				t.Fatalf("changed %v, refused %v, %v", names(d.Changed), d.Refusals, err)
			}
			var states []uint32
			for _, r := range d.Changed[0].Code.Relocs {
				if e := r.Target.Symbol; e != nil && e.Original != nil && strings.Contains(e.Name, "state") {
					states = append(states, binary.LittleEndian.Uint32(e.Original.Section.Data[e.Original.Value:]))
				}
			}
			if states = slices.Compact(states); !slices.Equal(states, []uint32{4, 3}) {
				t.Errorf("the variables that begin with %v are used, want 4, then 3", states)
			}
		})
	}
}

// What a variable is called does not tell what it is.
func TestScopeOfVariables(t *testing.T) {
	const count = `int f(int a) { static int count = 3; count += a; return printk("%d", count); } int g(int a) { return printk("g") + a; }`
	for _, tt := range []struct {
		name             string
		source, old, new string

		changed, data []string
		refused       []Class
	}{
		{name: "a constant called as debug messages are", source: `int f(int a) { static const int descriptor[] = { 3, 4, 5 }; return descriptor[a]; }`,
			old: "4, 5", new: "4, 6", changed: []string{"f"}, data: []string{"descriptor"}},
		{name: "a constant called as tables of gcc are", source: `int f(int a) { static const int CSWTCH[] = { 3, 4, 5 }; return CSWTCH[a]; }`,
			old: "CSWTCH[a]", new: "CSWTCH[a] + 1", changed: []string{"f"}, data: []string{"CSWTCH"}},
		{name: "a flag called as those of warnings are", source: `int f(int a) { static _Bool __warned; if (!__warned) printk("f"); __warned = 1; return a; }`,
			old: "return a", new: "return a + 1", changed: []string{"f"}},
		{name: "a warning that comes once, as since 6.13", source: `int f(int a) { return a; }`, old: "return a;",
			new:     `static _Bool __attribute__((section(".data..once"))) __already_done; if (!__already_done) printk("f"); __already_done = 1; return a;`,
			changed: []string{"f"}, data: []string{"__already_done"}},
		{name: "a variable called as keys of locks are", source: `int f(int a) { static long __key = 5; return a + __key++; }`,
			old: "a + __key", new: "a - __key", changed: []string{"f"}},
		{name: "a variable called as rate limits are", source: `int f(int a) { static long _rs = 5; return a + _rs++; }`,
			old: "a + _rs", new: "a - _rs", changed: []string{"f"}},
		{name: "a rate limit", source: `struct ratelimit_state { int left; }; int f(int a) { static struct ratelimit_state _rs = { 5 }; return a + _rs.left++; }`,
			old: "a + _rs", new: "a - _rs", changed: []string{"f"}, data: []string{"_rs"}},
		{name: "a variable called as entries of the index are", source: `int f(int a) { static long _entry = 5; return a + _entry++; }`,
			old: "= 5", new: "= 6", refused: []Class{ClassData}},
		{name: "a message that is not constant", source: `int f(int a) { static char __msg[] = "abc"; __msg[1] += a; return printk(__msg); }`,
			old: "+= a", new: "-= a", changed: []string{"f"}},
		{name: "a table of functions", source: `static int one(int a) { return a; } static int two(int a) { return -a; }
			int f(int a) { static int (*const ops[])(int) = { one, two }; sink((void *)ops); return a; }`,
			old: "one, two", new: "two, one", refused: []Class{ClassData}},
		{name: "moved to the file", source: count, old: "int f(int a) { static int count = 3;", new: "static int count = 3; int f(int a) {",
			refused: []Class{ClassStaticLocal}},
		{name: "moved to another function", source: count, old: `static int count = 3; count += a; return printk("%d", count); } int g(int a) {`,
			new: `return a; } int g(int a) { static int count = 3; count += a; printk("%d", count);`, refused: []Class{ClassStaticLocal}},
		{name: "behind a function that is declared within", source: `int f(int a) { extern void assert_3(int); if (a > 4) assert_3(a); { static long count = 3; return a + count++; } }`,
			old: "extern void assert_3(int); if (a > 4) assert_3(a)", new: "extern void assert_4(int); if (a > 4) assert_4(a)", changed: []string{"f"}},
		{name: "another function gets one of the name", source: count, old: `return printk("g")`, new: `static int count = 5; return printk("g") + ++count`,
			changed: []string{"g"}, data: []string{"count"}},
		{name: "another name", source: count, old: `count = 3; count += a; return printk("%d", count)`, new: `calls = 3; calls += a; return printk("%d", calls)`,
			refused: []Class{ClassData}},
		{name: "another name at file scope", source: `static long level = 4; int f(int a) { return printk("%ld", level += a); } int g(int a) { return a; }`,
			old: `static long level = 4; int f(int a) { return printk("%ld", level += a);`, new: `static long depth = 4; int f(int a) { return printk("%ld", depth += a);`,
			refused: []Class{ClassData}},
		{name: "an alignment", source: `char buffer[64]; int f(int a) { return buffer[a]; }`, old: "char buffer[64]", new: "__attribute__((aligned(4096))) char buffer[64]",
			refused: []Class{ClassData}},
		{name: "blocks change places", source: `int f(int a) {
				/*1*/ { static int count = 3; count += a; a = printk("one %d", count); } /*2*/ { static int count = 3; count ^= a; a = printk("two %d", count); }
				return a; }`,
			old:     `/*1*/ { static int count = 3; count += a; a = printk("one %d", count); } /*2*/ { static int count = 3; count ^= a; a = printk("two %d", count); }`,
			new:     `{ static int count = 3; count ^= a; a = printk("two %d", count); } { static int count = 3; count += a; a = printk("one %d", count); }`,
			refused: []Class{ClassStaticLocal}},
		{name: "blocks that nothing tells apart", source: `int f(int a) { { static int count = 3; sink(&count); } { static int count = 3; sink(&count); } return a; }`,
			old: "return a", new: "return a + 1", changed: []string{"f"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			if !strings.Contains(tt.source, tt.old) {
				t.Fatal("the change does not apply")
			}
			d := diff(t, prelude+tt.source, prelude+strings.Replace(tt.source, tt.old, tt.new, 1))
			var classes []Class
			for _, r := range d.Refusals {
				classes = append(classes, r.Class)
			}
			if !slices.Equal(slices.Compact(classes), tt.refused) {
				t.Fatalf("refused %v, want %v", d.Refusals, tt.refused)
			}
			if tt.refused == nil {
				sameNames(t, "changed", names(d.Changed), tt.changed)
				sameNames(t, "data", dataNames(d.Data), tt.data)
			}
		})
	}
}
