package opstable

import (
	"strings"
	"testing"
)

const header = `struct ops {
	int (*vet)(int);
};
struct key {
	const struct ops __rcu *type;
	struct {
		struct ops *inner;
	} common;
#define key_ops common.inner
};
struct other {
	struct unrelated *type;
};
struct unrelated *unrelated_of(struct key *k);
struct ops **find(void);
static struct ops table = {
	.vet = one,
#ifdef A
	.vet = two,
#endif
};
`

func file(path, body string) File {
	return File{path, []byte("vet_t saved;\nint f(struct ops *o, struct key *k, struct other *x)\n{\n\t" + body + "\n}\n")}
}

func TestHazard(t *testing.T) {
	const copied, escapes, apart = "copies a table", "stores, passes or compares", "without calling it at once"
	// swap is the hazard of one function for another. null is that of a change from or to NULL, if it differs.
	for _, tt := range []struct{ body, swap, null string }{
		{"if (o->vet) { ret = o->vet(1); }", "", ""},
		{"if (!k->type->vet)\n return -EINVAL;\n k->n = k->type->vet(1);", "", ""},
		{"return o->vet ? (*o->vet)(1) : 0;", "", ""},
		{"int (*fn)(int); fn = READ_ONCE(o->vet); if (fn) { lock(); fn(1); }", "", ""},
		{`/* saved = o->vet; */ pr_info("o->vet %p", o->vet);`, "", ""},
		{"saved = x->type->vet; x->vet = 0; y = *x;", "", ""},
		{"keep(unrelated_of(k)->vet);", "", ""},
		{"struct ops **link; k->type = *link; o = *(find());", "", ""},
		{"*o = *k->type;", copied, ""},
		{"o->vet(1);", "", "without a test"},
		{"vet_t fn = o->vet; fn(1);", "", "without a test"},
		{"if (o->vet) { lock(); o->vet(1); }", "", apart},
		{"if (o->vet) { k->n = 1; o->vet(1); }", "", apart},
		{"if (o->vet) { k->n += 1; o->vet(1); }", "", apart},
		{"if (o->vet) for (;;) o->vet(1);", "", apart},
		{"if (READ_ONCE(o->vet)) o->vet(1);", "", apart},
		{"if (o->vet) { o->vet(1); o->vet(2); }", "", "without a test"},
		{"if (o->vet != NULL) k->flags |= VETTED;", "", apart},
		{"o->vet = fallback;", "", "default"},
		{"table.vet = fallback;", "writes it", ""},
		{"k->vet = o->vet;", escapes, ""},
		{"saved = o->vet; saved(1);", escapes, ""},
		{"static vet_t fn; if (!fn) fn = o->vet; fn(1);", escapes, ""},
		{"vet_t fn = o->vet; fn(1); k->vet = fn;", escapes, ""},
		{"static_call_update(vet, k->key_ops->vet);", escapes, ""},
		{"keep(ops_of(k)->vet);", escapes, ""},
		{"if (o->vet == one) return 1;", escapes, ""},
		{"mine = *k->type;", copied, ""},
		{"mine = table;", copied, ""},
		{"p = kmemdup(o, size, GFP_KERNEL);", copied, ""},
		{"memcpy(p, q, sizeof(struct ops));", copied, ""},
	} {
		for null, want := range map[bool]string{false: tt.swap, true: tt.swap + tt.null} {
			c := Change{Table: "table", Structs: []string{"ops"}, Member: "vet", Null: null}
			got := c.Hazard([]File{{"ops.h", []byte(header)}, file("a.c", "if (o->vet) o->vet(1);"), file("b.c", tt.body)})
			if (want != "") != strings.HasPrefix(got, "b.c:4 ") || (want == "") != (got == "") || !strings.Contains(got, want) {
				t.Errorf("%s (NULL: %v): %q, want %q", tt.body, null, got, want)
			}
		}
	}
}

func TestUnseenCallsAreAHazard(t *testing.T) {
	c := Change{Table: "table", Structs: []string{"ops"}, Member: "vet"}
	if got := c.Hazard([]File{{"ops.h", []byte(header)}, file("a.c", "CALL_OP(o, vet);")}); !strings.Contains(got, "no call") {
		t.Errorf("got %q", got)
	}
}

func TestTruncatedSource(_ *testing.T) {
	text := header + string(file("", "fn = ((struct ops *)p[1])->vet; if (fn) fn(1);").Text)
	for i := range text {
		Change{Table: "table", Structs: []string{"ops"}, Member: "vet"}.Hazard([]File{{"a.c", []byte(text[:i])}, {"b.c", []byte(text[i:])}})
	}
}
