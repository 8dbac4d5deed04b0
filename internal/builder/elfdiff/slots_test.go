package elfdiff

import (
	"fmt"
	"strings"
	"testing"
)

func TestSlots(t *testing.T) {
	const source = `typedef int op_t(int); extern op_t one, two; extern int data;
		struct ops { long flags; op_t *run; int (*vet)(int); int *data; union { op_t *a; void *b; }; };
		struct driver { long id; struct ops ops; };
		static int fresh(int a) { return a + 7; }
		static __attribute__((section(".init.text"))) int boot(int a) { return a + 8; }
		`
	for _, tt := range []struct{ variable, before, after, want string }{
		{"struct ops t", ".run = one", ".run = one, .vet = fresh", "[ops] t.vet at 16: >fresh"},
		{"struct ops t", ".run = one", ".run = two", "[ops] t.run at 8: one>two"},
		{"struct ops t", ".flags = 1, .run = fresh", ".flags = 1", "[ops] t.run at 8: fresh>"},
		{"struct ops t", "", ".run = one", "[ops] t.run at 8: >one"},
		{"struct driver t[2]", "[1].ops.run = one", "[1].ops.run = two", "[driver ops] t.run at 64: one>two"},
		{"struct ops t", ".run = one", ".run = two, .flags = 1", ""},
		{"struct ops t", ".run = one", ".run = two, .data = &data", ""},
		{"struct ops t", ".a = one", ".a = two", ""},
		{"struct ops t", ".run = one", ".run = boot", ""},
		{"op_t *t[1]", "one", "two", ""},
		{"const struct ops t", ".run = one", ".run = two", ""},
		{`struct ops t __attribute__((section(".data..ro_after_init")))`, ".run = one", ".run = two", ""},
		{`struct ops t __attribute__((section(".data..percpu")))`, ".run = one", ".run = two", ""},
	} {
		object := func(value string) *Object { return read(t, compile(t, source+tt.variable+" = {"+value+"};")) }
		d, err := Compare(object(tt.before), object(tt.after), Options{Slots: true})
		if err != nil {
			t.Fatal(err)
		}
		var got strings.Builder
		for _, s := range d.Slots {
			fmt.Fprintf(&got, "%v %s at %d: %s>%s", s.Structs, s, s.Offset, s.Old, s.New)
		}
		if got.String() != tt.want || (len(d.Refusals) > 0) != (tt.want == "") {
			t.Errorf("%s = {%s}: slots %q, want %q; refusals %v", tt.variable, tt.after, &got, tt.want, d.Refusals)
		}
	}
}

// The operation of an earlier live patch may call helper with the old arguments.
func TestSlotsKeepStaticSignatures(t *testing.T) {
	const source = prelude + `int one(int), two(int); struct ops { int (*run)(int); } t = { OP };
		static __attribute__((noipa)) int helper(T a) { return printk("h", a + 1); }
		int user(void) { return helper(1) + 1; }`
	d, err := Compare(read(t, compile(t, "#define OP one\n#define T int"+source)), read(t, compile(t, "#define OP two\n#define T long"+source)), Options{Slots: true})
	if err != nil || len(d.Refusals) > 0 {
		t.Fatal(d, err)
	}
	sameNames(t, "changed", names(d.Changed), []string{"user"})
	sameNames(t, "new", names(d.New), []string{"helper"})
}
