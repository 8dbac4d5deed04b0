package elfdiff

import (
	"slices"
	"strings"
	"testing"
)

// source of one object, before and after.
type source struct{ target, before, after string }

func compareAll(t *testing.T, sources ...source) []*Diff {
	t.Helper()
	var units []*Unit
	for i, s := range sources {
		o := Options{Object: string(rune('a'+i)) + ".o", Target: s.target, BuiltIn: s.target == "vmlinux"}
		u, err := NewUnit(read(t, original(t, "gcc", prelude+s.before, kernelFlags...)), read(t, compile(t, prelude+s.after)), o)
		if err != nil {
			t.Fatal(err)
		}
		units = append(units, u)
	}
	Join(units)
	var diffs []*Diff
	for _, u := range units {
		diffs = append(diffs, u.Diff())
	}
	Settle(diffs)
	return diffs
}

// What a patch moves between files is still the one thing that the running kernel has.
func TestJoin(t *testing.T) {
	const user = `extern int limit; int get(int a); int f(int a) { return get(a) * 35 + limit; }`
	const fixed = `extern int limit; int get(int a); int f(int a) { return get(a) * 37 + limit; }`
	for _, tt := range []struct {
		name    string
		a, b    source
		changed [2][]string
		data    []string // carried by b
		refused string   // part of the one reason
	}{
		{
			name:    "a function moves, with a change",
			a:       source{"vmlinux", `__attribute__((noipa)) int get(int a) { return a * 3; } int g(int a) { return get(a) + 1; }`, `extern int get(int a); int g(int a) { return get(a) + 1; }`},
			b:       source{"vmlinux", `int h(int a) { return a; }`, `int h(int a) { return a; } int get(int a) { return a * 5; }`},
			changed: [2][]string{{"get"}, nil},
		},
		{
			name:    "a variable moves",
			a:       source{"vmlinux", `int limit = 7; int g(void) { return limit; }`, `extern int limit; int g(void) { return limit; }`},
			b:       source{"vmlinux", user, strings.Replace(fixed, "extern int limit;", "int limit = 7;", 1)},
			changed: [2][]string{nil, {"f"}},
		},
		{
			name:    "a variable moves, and begins with another value",
			a:       source{"vmlinux", `int limit = 7; int g(void) { return limit; }`, `extern int limit; int g(void) { return limit; }`},
			b:       source{"vmlinux", user, strings.Replace(fixed, "extern int limit;", "int limit = 8;", 1)},
			refused: "the variable's initial value changed",
		},
		{
			name:    "a variable moves into a module",
			a:       source{"vmlinux", `int limit = 7; int g(void) { return 1; }`, `int g(void) { return 1; }`},
			b:       source{"dummy", user, strings.Replace(fixed, "extern int limit;", "int limit = 7;", 1)},
			refused: "the symbol moved here from a.o",
		},
		{
			name:    "a static variable moves with its function",
			a:       source{"vmlinux", `static int count; int get(int a) { return count += a; } int g(int a) { return a; }`, `int g(int a) { return a; }`},
			b:       source{"vmlinux", `int h(int a) { return a; }`, `int h(int a) { return a; } static int count; int get(int a) { return count += a * 2; }`},
			refused: "a static variable with this name",
		},
		{
			name:    "a function's own variable moves with it",
			a:       source{"vmlinux", `int get(int a) { static int count; return count += a; } int g(int a) { return a; }`, `int g(int a) { return a; }`},
			b:       source{"vmlinux", `int h(int a) { return a; }`, `int h(int a) { return a; } int get(int a) { static int count; return count += a * 2; }`},
			refused: "a static variable with this name",
		},
		{
			name:    "a static variable moves, and becomes global",
			a:       source{"vmlinux", `static int limit; int g(void) { return limit++; }`, `extern int limit; int g(void) { return limit++; }`},
			b:       source{"vmlinux", `int h(int a) { return a; }`, `int limit; int h(int a) { return a + limit; }`},
			changed: [2][]string{nil, {"h"}},
		},
		{
			name:    "a global variable moves, and becomes static",
			a:       source{"vmlinux", `int limit; int g(void) { return limit++; }`, `int g(void) { return 0; }`},
			b:       source{"vmlinux", `int h(int a) { return a; }`, `static int limit; int h(int a) { return a + limit++; }`},
			refused: "a static variable with this name",
		},
		{
			name:    "a strong definition goes, and a weak one takes its place",
			a:       source{"vmlinux", `int get(int a) { return a * 3; } int g(int a) { return a; }`, `int g(int a) { return a; }`},
			b:       source{"vmlinux", user, fixed},
			refused: "it would resolve to a definition",
		},
		{
			name:    "a new variable for another object",
			a:       source{"vmlinux", user, strings.Replace(fixed, "* 37", "* 37 + fresh", 1)},
			b:       source{"vmlinux", `int h(int a) { return a; }`, `int h(int a) { return a; } int fresh = 5;`},
			changed: [2][]string{{"f"}, nil}, data: []string{"fresh"},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			tt.a.after = strings.Replace(tt.a.after, "extern int limit; int get(int a); int f", "extern int limit, fresh; int get(int a); int f", 1)
			diffs := compareAll(t, tt.a, tt.b)
			refused := slices.Concat(diffs[0].Refusals, diffs[1].Refusals)
			if tt.refused != "" {
				if len(refused) != 1 || !strings.Contains(refused[0].Why, tt.refused) {
					t.Errorf("refused %v, want one for %q", refused, tt.refused)
				}
				return
			}
			if len(refused) > 0 {
				t.Fatalf("refused %v", refused)
			}
			for i, d := range diffs {
				sameNames(t, d.object, names(d.Changed), tt.changed[i])
			}
			var data []string
			for _, d := range diffs[1].Data {
				data = append(data, d.Name)
			}
			if !slices.Equal(data, tt.data) {
				t.Errorf("carried data %v, want %v", data, tt.data)
			}
		})
	}
}

// An open file is known by the address of its operations.
func TestCompareTables(t *testing.T) {
	const code = `struct ops { void (*read)(int); int x; }; extern void open(const struct ops *);
		static noinline void get(int a) { printk("old", a); } static const struct ops table = { get, 7 };
		void f(void) { open(&table); } int g(const struct ops *o) { return o == &table; }`
	renamed := strings.NewReplacer("ops table", "ops other", "&table", "&other", `"old"`, `"new"`).Replace(code)
	for _, tt := range []struct{ name, after, changed, refused string }{
		{"another name", renamed, "get", ""},
		{"its function has another name too", strings.NewReplacer("void get", "void fetch", "{ get", "{ fetch").Replace(renamed), "get", ""},
		{"another content", strings.Replace(renamed, "7", "8", 1), "", "other"},
		{"used in another way", strings.NewReplacer("return o ==", "return 2 + (o ==", "&other; }", "&other); }", "open(&other)", "open(&other + 1)").Replace(renamed), "", "other"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			d := diff(t, prelude+code, prelude+tt.after)
			if tt.refused != "" {
				if len(d.Refusals) != 1 || d.Refusals[0].Symbol != tt.refused {
					t.Errorf("refused %v, want %s", d.Refusals, tt.refused)
				}
				return
			}
			if len(d.Refusals) > 0 {
				t.Fatalf("refused %v", d.Refusals)
			}
			sameNames(t, "changed", names(d.Changed), []string{tt.changed})
		})
	}
}

// A timer that is armed wants the function that it was armed with, whatever its name now.
func TestCompareNames(t *testing.T) {
	const code = `extern void arm(void *, void (*)(void *)); extern void send(void *), drop(void *), lock(void *), unlock(void *);
		struct sock { long refs; void *timer, *other; };
		static noinline void ack(void *p) { struct sock *s = p - 8; lock(s); if (s->refs > 3) send(s); s->refs--; unlock(s); }
		static noinline void keep(void *p) { struct sock *s = p - 16; if (!s->refs) { drop(s->timer); printk("gone", s); } s->other = 0; }
		void start(struct sock *s) { arm(&s->timer, ack); arm(&s->other, keep); }`
	swap := strings.NewReplacer("void ack", "void keep", "void keep", "void ack", ", ack)", ", keep)", ", keep)", ", ack)")
	for _, tt := range []struct {
		name, after string
		refused     bool
	}{
		{"swapped", swap.Replace(code), true},
		{"swapped and fixed", strings.Replace(swap.Replace(code), "> 3", "> 4", 1), true},
		{"an old name for a new one", strings.NewReplacer("static noinline void ack", `static noinline void ack(void *p) { printk("new", p); drop(p); }
			static noinline void slow`, "ack);", "slow); arm(s, ack);").Replace(code), true},
		{"fixed", strings.Replace(code, "> 3", "> 4", 1), false},
		{"its work moves into one that it calls", strings.NewReplacer("static noinline void ack", "static noinline void work",
			"static noinline void keep", `static noinline void ack(void *p) { printk("now", p); work(p); } static noinline void keep`).Replace(code), false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			d := diff(t, prelude+code, prelude+tt.after)
			if tt.refused != (len(d.Refusals) > 0) || tt.refused && d.Refusals[0].Class != ClassAddress {
				t.Errorf("refused %v", d.Refusals)
			}
		})
	}
}

// What holds a function's address goes on calling that one.
func TestCompareHolders(t *testing.T) {
	const set = `extern void arm(void *, void (*)(int)); extern void call_rcu(void *, void (*)(int));
		static noinline void old(int a) { printk("old", a); } void f(void *p) { arm(p, old); }`
	renamed := strings.ReplaceAll(strings.ReplaceAll(set, "old(", "next("), ", old)", ", next)")
	for _, tt := range []struct{ name, before, after, changed, refused string }{
		{"another name", set, renamed, "old", ""},
		{"another name, and armed in another way", set, strings.Replace(renamed, "arm(p,", "arm(p + 8,", 1), "", "old"},
		{"gone", set, strings.Replace(renamed, "arm(p, next)", "arm(p, 0)", 1), "", "old"},
		{"the author knows", set, strings.Replace(renamed, "arm(p, next)", "arm(p, 0)", 1) + `
			__attribute__((section(".afloat.notes"), used)) static const char note_7[] = "ignore function\0old\0" "it is harmless";`, "f", ""},
		{"called soon and never again", strings.Replace(set, "{ arm(", "{ call_rcu(", 1), strings.Replace(renamed, "{ arm(p,", "{ call_rcu(p + 8,", 1), "f", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			d := diff(t, prelude+tt.before, prelude+strings.Replace(tt.after, `"old"`, `"new"`, 1))
			if tt.refused != "" {
				if len(d.Refusals) != 1 || d.Refusals[0].Class != ClassAddress || d.Refusals[0].Symbol != tt.refused {
					t.Errorf("refused %v, want %s", d.Refusals, tt.refused)
				}
				return
			}
			if len(d.Refusals) > 0 {
				t.Fatalf("refused %v", d.Refusals)
			}
			sameNames(t, "changed", names(d.Changed), []string{tt.changed})
		})
	}
}
