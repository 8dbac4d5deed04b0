package elfdiff

import (
	"slices"
	"strings"
	"testing"
)

// The old pull stays in use, so its helper must not be redirected to code with another signature.
func TestPrivateCopy(t *testing.T) {
	const source = prelude + `
		static __attribute__((noipa)) int helper(T a) { return printk("h", a + 1); }
		static __attribute__((noipa)) int steady(int a) { return printk("s", a + sizeof(T)); }
		__attribute__((noipa)) int pull(T a) { return helper(a) + steady(1) + printk("p"); }
		int user(void) { return pull(1) + 1; }
		int bystander(void) { return steady(2) + 1; }`
	compare := func(more string) *Diff {
		object := func(kind string) *Object { return read(t, compile(t, "#define T "+kind+source+more)) }
		d, err := Compare(object("int"), object("long"), Options{Private: []string{"pull"}})
		if err != nil {
			t.Fatal(err)
		}
		return d
	}
	d := compare("")
	sameNames(t, "changed", names(d.Changed), []string{"steady", "user"})
	sameNames(t, "new", names(d.New), []string{"helper", "pull"})
	sameNames(t, "callers", d.SupersededCallers["pull"], []string{"user"})
	if len(d.Refusals) > 0 || !slices.Contains(d.OldCalls, "printk") {
		t.Errorf("refusals %v, old calls %v", d.Refusals, d.OldCalls)
	}
	if d := compare("void *kept = helper;"); len(d.Refusals) != 1 || !strings.Contains(d.Refusals[0].Why, "the old pull stays in use") {
		t.Errorf("with a pointer to the helper: refusals %v", d.Refusals)
	}
}

func TestCallers(t *testing.T) {
	for more, want := range map[string]string{
		`__attribute__((section("___ksymtab+pull"))) void *export = pull;`:           "",
		"void *table[] = { pull };":                                                  "table",
		"void arm(void) { sink(pull); }":                                             "arm",
		`void *__symbol_get(const char *); void get(void) { __symbol_get("pull"); }`: "symbol_get()",
	} {
		callers, holder := read(t, compile(t, prelude+"int pull(int); int user(void) { return pull(pull(1)); }"+more)).Callers("pull")
		if len(callers) != 1 || callers[0].Name != "user" || holder != want {
			t.Errorf("%s: callers %v, holder %q, want %q", more, callers, holder, want)
		}
	}
}
