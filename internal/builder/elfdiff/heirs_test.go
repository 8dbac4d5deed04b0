package elfdiff

import (
	"strings"
	"testing"
)

// Objects reach these functions from elsewhere, laid out as struct ctx is.
const heirsBefore = `
struct file { void *private_data; };
struct list { struct list *next, *prev; };
struct work { int pending; };
struct ctx { struct list entry; int id; unsigned flags; long when; struct work work; };
enum state { IDLE, BUSY, DONE };
extern void *make(unsigned long), use(void *);
static struct ctx *latest;
int show(struct file *f) { struct ctx *c = f->private_data; return c->id; }
int poll(struct file *f) { struct ctx *c = f->private_data; latest = c; c->flags = BUSY; return c->when > 3; }
void later(struct work *w) { struct ctx *c = (void *)((char *)w - __builtin_offsetof(struct ctx, work)); c->when = 0; }
`

func TestCompareTypesByOtherNames(t *testing.T) {
	const poll = "int poll(struct file *f) { struct ctx *c = f->private_data;"
	const longer = "struct longer { struct list entry; int id; unsigned flags; long when; struct work work; long extra; };\n"
	for name, tt := range map[string]struct {
		replace []string // pairs, all applied
		refused string   // symbol: part of the reason; "" for none
	}{
		"another name alone": {[]string{"struct ctx", "struct context"}, ""},
		"another name and a new member": {[]string{"struct ctx {", "struct context { int fresh;", "struct ctx", "struct context"},
			"struct context: the type replaces struct ctx, but member fresh is added at offset 0"},
		"another name for members and variables too": {[]string{"struct ctx { struct list entry; int id; unsigned flags; long when; struct work work; }",
			"struct context { int fresh; struct list link; int number; unsigned bits; long at; struct work job; }", "struct ctx", "struct context",
			"*c =", "*x =", "c->id", "x->number", "c->flags", "x->bits", "c->when", "x->at", "= c;", "= x;", "context, work)", "context, job)"},
			"struct context: the type replaces struct ctx"},
		"a longer copy for one function": {[]string{poll, longer + strings.ReplaceAll(poll, "struct ctx", "struct longer"), "latest = c; ", "c->extra++; "},
			"struct longer: poll() uses this new type in place of the similar struct ctx, but member extra is added"},
		"a longer copy inside of the function": {[]string{poll, "int poll(struct file *f) { " + longer + "struct longer *c = f->private_data;", "latest = c; ", "c->extra++; "},
			"struct longer: poll() uses this new type in place of"},
		"a longer copy that only a cast mentions": {[]string{"int poll", longer + "int poll", "latest = c;", "((struct longer *)f->private_data)->extra++;"},
			"struct longer: this new type has the members of struct ctx and may be used for existing objects, but member extra is added"},
		"the old one in a longer one": {[]string{poll, "struct longer { struct ctx c; long extra; };\n" + strings.ReplaceAll(poll, "struct ctx", "struct longer"),
			"latest = c; c->flags", "latest = &c->c; c->extra++; c->c.flags", "return c->when > 3", "return c->c.when > 3"},
			"struct longer: poll() uses this new type where it used the embedded struct ctx"},
		"around what a callback is given": {[]string{"void later", "struct timed { long since; struct work work; };\nvoid later", "struct ctx *c = (void *)((char *)w - __builtin_offsetof(struct ctx, work)); c->when",
			"struct timed *c = (void *)((char *)w - __builtin_offsetof(struct timed, work)); c->since"},
			"struct timed: later() uses this new type where it used the embedded struct work"},
		"a function that finds objects": {[]string{"int poll", longer + "static inline struct longer *find(struct file *f) { return f->private_data; }\nint poll", "latest = c; ", "find(f)->extra++; "}, "struct longer: this new type has the members of struct ctx"},
		"a member of no length":         {[]string{"struct work work; };", "struct work work; int tail[]; };"}, "struct ctx: member tail is added"},
		"a type of new data": {[]string{"int poll", "struct sample { struct sample *next; long at; };\nstatic struct sample *samples;\nint poll", "latest = c;",
			"latest = c; struct sample *s = make(sizeof(*s)); s->next = samples; s->at = c->when; samples = s;"}, ""},
		"an enumeration of another name":           {[]string{"enum state { IDLE, BUSY, DONE }", "enum phase { BUSY = 1, DONE, IDLE = 0 }"}, ""},
		"an enumeration of another name and order": {[]string{"enum state { IDLE, BUSY, DONE }", "enum phase { IDLE, WAITING, BUSY, DONE }"}, "enumerator BUSY: the value changes from 1 to 2"},
		"another word for a member":                {[]string{"struct work { int pending; }", "struct work { union { int pending; unsigned raw; }; }"}, ""},
		"a longer word for a member":               {[]string{"struct work { int pending; }", "struct work { union { int pending; long raw; }; }"}, "struct ctx: the size of a member changes\nstruct work: member raw is added"},
		"an alignment":                             {[]string{"struct list { struct", "struct __attribute__((aligned(16))) list { struct"}, "struct list: the alignment changes from 1 to 16 bytes"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			patched := heirsBefore
			for i := 0; i < len(tt.replace); i += 2 {
				if !strings.Contains(patched, tt.replace[i]) {
					t.Fatalf("%q is not in the source", tt.replace[i])
				}
				patched = strings.ReplaceAll(patched, tt.replace[i], tt.replace[i+1])
			}
			refusals, _, err := CompareTypes(originalTypes(t, heirsBefore), compileTypes(t, patched))
			if err != nil {
				t.Fatal(err)
			}
			var text []string
			for _, r := range refusals {
				text = append(text, r.Symbol+": "+r.Why)
			}
			if got := strings.Join(text, "\n"); tt.refused == "" && got != "" || !strings.Contains(got, tt.refused) {
				t.Errorf("refused\n%s\nwant %s", got, tt.refused)
			}
		})
	}
}
