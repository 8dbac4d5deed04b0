package elfdiff

import (
	"errors"
	"strings"
	"testing"
)

// compileTypes compiles C with debug information.
func compileTypes(t *testing.T, text string) *Object {
	t.Helper()
	return read(t, compileWith(t, "gcc", text, "-g", "-O2"))
}

// originalTypes is compileTypes for the unpatched side.
func originalTypes(t *testing.T, text string) *Object {
	t.Helper()
	return read(t, original(t, "gcc", text, "-g", "-O2"))
}

const typesBefore = `
enum color { RED, GREEN };
typedef struct { int only; } plain_t;
struct inner { long x; };
struct shared { int a; unsigned bit:1, other:2; struct inner in; union { int u; char c; }; enum color color; plain_t *plain; char tail; };
struct shared *one;
enum { LIMIT = 16, DEPTH };
typedef unsigned handle_t;
struct tail { int n; int list[0]; }; struct tail *tails;
struct ops { int (*open)(struct shared *, long); struct { handle_t id; } slot; union { short half; char *text; } u; };
struct ops table;
static const char __UNIQUE_ID_alias746[] __attribute__((used)) = "alias=one";
static unsigned tally;
int visible(const struct ops *o, handle_t id) { return o->slot.id == id; }
extern void use(void *);
static int hidden(long a) { return a * tally; }
int g(int n) { static struct own { int p, q; } kept; static int twice; kept.p += n; twice += kept.q; use(&kept); return hidden(twice) + LIMIT + DEPTH; }
int f(void) { struct own { int q; } o = { one->a }; return o.q + one->plain->only + GREEN; }
`

func TestCompareTypes(t *testing.T) {
	for _, tc := range []struct{ name, old, new, symbol, why, note string }{
		{name: "nothing"},
		{name: "a comment", old: "struct inner {", new: "/* c */\n\nstruct inner {"},
		{name: "the function's own", old: "struct own { int q; }", new: "struct own { long p; int q; }"},
		{name: "a counted name", old: `"alias=one"`, new: `"alias=another"`},
		{name: "a new type", old: "struct inner {", new: "struct fresh { int z; }; struct fresh *fresh; struct inner {"},
		{"new field at the end", "long x; };", "long x, y; };", "struct inner", "member y is added at offset 8; the size changes from 8 to 16 bytes", ""},
		{"new field in front", "{ int a;", "{ int n; int a;", "struct shared", "member n is added at offset 0; member a moves from offset 0 to 4", ""},
		{"new field in a hole", "char tail;", "char tail; short hole;", "struct shared", "member hole is added", ""},
		{"new field in an unnamed union", "char c; };", "char c; long n; };", "struct shared", "member n is added at offset 16", ""},
		{"field gone", "other:2", "unused:2", "struct shared", "member unused is added at offset 4 (bits 1-2); other is removed", ""},
		{name: "a renamed member", old: "long x; };", new: "long y; };"},
		{"a renamed member with another type", "long x; };", "unsigned long y; };", "struct inner", "x is removed", ""},
		{"a member that becomes padding", "long x; };", "long __pad0; };", "struct inner", "x is removed", ""},
		{"wider bit field", "other:2", "other:3", "struct shared", "other moves from offset 4 (bits 1-2) to 4 (bits 1-3)", ""},
		{"another type", "int a;", "unsigned a;", "struct shared", "the type of member a changes from int to unsigned int", ""},
		{"in an unnamed union", "char c;", "short c;", "struct shared", "the type of member c changes from char to short int", ""},
		{"behind a typedef", "int only;", "long only;", "typedef plain_t", "the type of member only changes from int to long int", ""},
		{"enumerator moves", "RED, GREEN", "RED, BLUE, GREEN", "enum color", "the value of GREEN changes from 1 to 2", ""},
		{"constant", "LIMIT = 16", "LIMIT = 32", "enumerator LIMIT", "the value of LIMIT changes from 16 to 32", ""},
		{"constant after it", "LIMIT = 16", "LIMIT = 16, EXTRA", "enumerator DEPTH", "the value of DEPTH changes from 17 to 18", ""},
		{name: "constant at the end", old: "DEPTH }", new: "DEPTH, LAST }"},
		{"function pointer", "(struct shared *, long)", "(struct shared *, int)", "struct ops", "the type of member open changes from *func(*struct shared, long int) int to *func(*struct shared, int) int", ""},
		{"in an unnamed structure", "handle_t id; } slot", "long id; } slot", "struct ops", "the type of member slot.id changes", ""},
		{"union", "short half;", "long half;", "struct ops", "the type of member u.half changes", ""},
		{"typedef of a base type", "typedef unsigned", "typedef int", "typedef handle_t", "the type changes from unsigned int to int",
			"function visible: the signature changes from (*struct ops, unsigned int) int to (*struct ops, int) int; the patch must include all callers"},
		{"type of a variable", "static unsigned tally", "static int tally", "variable tally", "the type changes from unsigned int to int", ""},
		{"structure of a function's own variable that outlives it", "int p, q; } kept", "int q, p; } kept", "variable kept of g", "the type changes", ""},
		{name: "function of the file's own", old: "hidden(long a)", new: "hidden(int a)"},
		{name: "an array of no length", old: "struct tail { int n; int list[0]; }", new: "struct tail { int n; int list[]; }"},
		{name: "another word for a number", old: "handle_t id; } slot", new: "unsigned int id; } slot"},
		{name: "another word for a member", old: "plain_t *plain;", new: "union { plain_t *plain; unsigned raw; };"},
		{name: "a constant of a function", old: "static int twice;", new: "static const int some[] = { 4, 5 }; static int twice; use(some);"},
		{"a longer word for a member", "char tail;", "union { char tail; short raw; };", "struct shared", "member raw is added", ""},
		{name: "a group of members", old: "int a; unsigned bit", new: "union { struct { int a; }; struct { int a; } group; }; unsigned bit"},
		{name: "constant parameter", old: "const struct ops *o", new: "struct ops *o"},
		{name: "function of others", old: "handle_t id) {", new: "long id) {",
			note: "function visible: the signature changes from (*struct ops, unsigned int) int to (*struct ops, long int) int; the patch must include all callers"},
		{name: "enumerator appended", old: "RED, GREEN", new: "RED, GREEN, BLUE", note: "enum color: BLUE is added"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if tc.old != "" && !strings.Contains(typesBefore, tc.old) {
				t.Fatalf("%q is not in the source", tc.old)
			}
			refusals, notes, err := CompareTypes(originalTypes(t, typesBefore), compileTypes(t, strings.Replace(typesBefore, tc.old, tc.new, 1)))
			if err != nil {
				t.Fatal(err)
			}
			if strings.Join(notes, "; ") != tc.note {
				t.Errorf("notes %q, want %q", notes, tc.note)
			}
			if tc.symbol == "" {
				if len(refusals) != 0 {
					t.Errorf("refused %v", refusals)
				}
				return
			}
			for _, r := range refusals {
				if r.Symbol == tc.symbol && strings.Contains(r.Why, tc.why) {
					if r.Class != ClassType || r.Hint == "" || !strings.HasPrefix(r.Source, "unit.c:") {
						t.Errorf("refusal %+v lacks class, hint or place", r)
					}
					return
				}
			}
			t.Errorf("refusals %v, want %s: %s", refusals, tc.symbol, tc.why)
		})
	}
}

// Modules that this kernel did not come with may call an exported function.
func TestCompareTypesExported(t *testing.T) {
	source := "int visible(int a) { return a; } __attribute__((section(\"___ksymtab+visible\"), used)) static void *__ksymtab_visible = visible;\n"
	refusals, _, err := CompareTypes(compileTypes(t, source), compileTypes(t, strings.Replace(source, "int a", "long a", 1)))
	if err != nil || len(refusals) != 1 || refusals[0].Symbol != "function visible" || !strings.Contains(refusals[0].Why, "from (int) int to (long int) int") {
		t.Errorf("refused %v, error %v", refusals, err)
	}
}

// clang writes other debug information about the same declarations.
func TestCompareTypesClang(t *testing.T) {
	before := compileWith(t, "clang", typesBefore, "-g", "-O2")
	after := compileWith(t, "clang", strings.NewReplacer("GREEN }", "GREEN = 7 }", "int p, q;", "int q, p;", "unsigned tally", "int tally").Replace(typesBefore), "-g", "-O2")
	refusals, _, err := CompareTypes(read(t, before), read(t, after))
	if err != nil {
		t.Fatal(err)
	}
	var symbols []string
	for _, r := range refusals {
		symbols = append(symbols, r.Symbol)
	}
	if want := "enum color; variable kept of g; variable tally"; strings.Join(symbols, "; ") != want {
		t.Errorf("refused %q, want %s", symbols, want)
	}
}

func TestCompareTypesWithoutDebugInformation(t *testing.T) {
	o := read(t, compileWith(t, "gcc", typesBefore, "-O2"))
	if _, _, err := CompareTypes(o, o); !errors.Is(err, ErrNoDebug) {
		t.Errorf("error %v, want %v", err, ErrNoDebug)
	}
}

func TestMemberHints(t *testing.T) {
	object := func(members, version string) *Object {
		return read(t, compileWith(t, "gcc", "struct s { long a; "+members+" } v;", version))
	}
	for _, version := range []string{"-gdwarf-4", "-gdwarf-5"} {
		before := object("_Bool b, c;", version)
		for _, tt := range []struct{ members, why, hint string }{
			{"_Bool c;", "b is removed", removedHint},
			{"unsigned b:1, c:1;", "member b moves from offset 8 to 8 (bit 0)", layoutHint},
			{"_Bool b, c, d;", "member d is added at offset 10", typeHint},
		} {
			got, _, err := CompareTypes(before, object(tt.members, version))
			if err != nil || len(got) != 1 || got[0].Why != tt.why || got[0].Hint != tt.hint {
				t.Errorf("%s %s: %#v, %v", version, tt.members, got, err)
			}
		}
	}
}
