package kbuild

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// reachKit is smallKit with more sources; a path that ends in .S is of an assembler object.
func reachKit(t *testing.T, sources map[string]string) (*Builder, *Index, *Includes) {
	t.Helper()
	b, units := smallKit(t)
	for name, text := range sources {
		path := filepath.Join(b.Kit.Source(), name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)); err != nil {
			t.Fatal(err)
		}
		if ext := filepath.Ext(name); ext == ".c" || ext == ".S" {
			units = append(units, Unit{Object: strings.TrimSuffix(name, ext) + ".o", Source: name, Compile: []string{units[0].Compile[0], "-O2"}})
		}
	}
	x := newIndex(units)
	g, err := scanIncludes(t.Context(), b.Kit.Source(), x)
	if err != nil {
		t.Fatal(err)
	}
	return b, x, g
}

func objects(units []Unit) (names []string) {
	for _, u := range units {
		names = append(names, u.Object)
	}
	return names
}

// Only sources whose text differs by the header count, also where they reach it by going up.
func TestReach(t *testing.T) {
	b, x, g := reachKit(t, map[string]string{
		"fs/sub/up.c": "#include \"../x.h\"\nconst char *up(void) { return X; }\n",
		"fs/not.c":    "#if 0\n#include \"x.h\"\n#endif\nint not;\n",
	})
	for text, want := range map[string][]string{
		"#define X \" other\"\n":                 {"fs/sub/up.o", "fs/x.o"},
		"/* moved */\n\n#define X \" header\"\n": nil,
	} {
		files, work := map[string][]byte{"fs/x.h": []byte(text)}, t.TempDir()
		r, err := b.Reach(t.Context(), x, g, nil, work, files, func(string) {})
		if err != nil {
			t.Fatal(err)
		}
		if d := cmp.Diff(want, objects(r.Units)); d != "" {
			t.Errorf("%q: %s", text, d)
		}
		pairs, err := b.Compile(t.Context(), work, r.Units, files)
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range pairs {
			if data, err := os.ReadFile(p.Patched); err != nil || !strings.Contains(string(data), " other\x00") {
				t.Errorf("%s was not compiled with the patched header: %v", p.Unit.Object, err)
			}
		}
	}
	known, err := b.Reach(t.Context(), x, g, x.units["fs/x.c"], t.TempDir(), map[string][]byte{"fs/x.h": []byte("#define X 2\n")}, func(string) {})
	if err != nil || len(known.Units) != 1 {
		t.Errorf("reached %v, %v; want the one unit that is not compiled anyway", known, err)
	}
}

// A source that cannot be preprocessed may be changed as well: unknown blocks.
func TestReachRefusesWhatItCannotRead(t *testing.T) {
	b, x, g := reachKit(t, map[string]string{"fs/bad.c": "#include \"x.h\"\n#include \"never-made.h\"\nint bad = X;\n"})
	r, err := b.Reach(t.Context(), x, g, x.units["fs/x.c"], t.TempDir(), map[string][]byte{"fs/x.h": []byte("#define X 2\n")}, func(string) {})
	if err == nil || !strings.Contains(err.Error(), "fs/bad.c") || !strings.Contains(err.Error(), "never-made.h") {
		t.Fatalf("error %v, want one on fs/bad.c and what it lacks", err)
	}
	if through := r.Through("fs/bad.c"); !slices.Equal(through, []string{"fs/x.h"}) {
		t.Errorf("it is reached through %v", through)
	}
}

// Make is asked for the object of a source that lacks a generated file, whatever was built before.
func TestReachGenerates(t *testing.T) {
	b, x, g := reachKit(t, map[string]string{
		"fs/gen.c": "#include \"x.h\"\n#include \"made.h\"\nconst char *g = X MADE;\n",
		"Makefile": "fs/gen.o:\n\techo '#define MADE \"made\"' >fs/made.h\n",
	})
	r, err := b.Reach(t.Context(), x, g, x.units["fs/x.c"], t.TempDir(), map[string][]byte{"fs/x.h": []byte("#define X \"2\"\n")}, func(string) {})
	if err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff([]string{"fs/gen.o"}, objects(r.Units)); d != "" {
		t.Error(d)
	}
}

// Assembly cannot be replaced, so what changes it is named; a macro that it does not use changes nothing.
func TestReachesAssembly(t *testing.T) {
	b, x, g := reachKit(t, map[string]string{
		"arch/x86/entry.S": "#include \"calling.h\"\nentry: SAVE\n", "arch/x86/calling.h": ".macro SAVE\n\tnop\n.endm\n",
		"arch/arm64/entry.S": "", "arch/arm64/process.h": "",
	})
	delete(x.fixed, "arch/arm64/entry.S") // another kernel's
	for _, tt := range []struct {
		file, text     string
		fixed, unbuilt []string
	}{
		{"arch/x86/calling.h", ".macro SAVE\n\tnop\n\tnop\n.endm\n", []string{"arch/x86/entry.o"}, nil},
		{"arch/x86/calling.h", ".macro SAVE\n\tnop\n.endm\n.macro MORE\n\tnop\n.endm\n", nil, nil},
		{"arch/x86/entry.S", "#include \"calling.h\"\nentry: SAVE\n SAVE\n", []string{"arch/x86/entry.o"}, nil},
		{"arch/x86/entry.S", "/* words */\n#include \"calling.h\"\nentry: SAVE\n", nil, nil},
		{"arch/arm64/entry.S", "nop\n", nil, []string{"arch/arm64/entry.S"}},
		{"arch/arm64/process.h", "int x;\n", nil, []string{"arch/arm64/process.h"}},
	} {
		r, err := b.Reach(t.Context(), x, g, nil, t.TempDir(), map[string][]byte{tt.file: []byte(tt.text)}, func(string) {})
		if err != nil {
			t.Fatal(err)
		}
		if d := cmp.Diff([][]string{tt.fixed, tt.unbuilt, nil}, [][]string{objects(r.Fixed), r.Unbuilt, objects(r.Units)}); d != "" {
			t.Errorf("%s, %q: %s", tt.file, tt.text, d)
		}
	}
}

// A header's change concerns those who name it, also through other headers and macros that join words.
func TestReachFollowsNames(t *testing.T) {
	b, x, g := reachKit(t, map[string]string{
		"fs/h.h":      "static inline int hold_safe(int a) { return a; }\n#define LIMIT 3\nstruct s { int a; };\n",
		"fs/m.h":      "#include \"h.h\"\nstatic inline int outer(int a) { return hold_safe(a); }\n#define CALL(x) x##_safe(1)\nextern struct s *get(void);\n",
		"fs/direct.c": "#include \"m.h\"\nint f(void) { return hold_safe(2); }\n", "fs/outer.c": "#include \"m.h\"\nint f(void) { return outer(2); }\n",
		"fs/joined.c": "#include \"m.h\"\nint f(void) { return CALL(hold); }\n", "fs/none.c": "#include \"m.h\"\nint f(void) { return 1; }\n",
		"fs/typed.c": "#include \"m.h\"\nint f(void) { return get()->a; }\n",
	})
	original, err := os.ReadFile(filepath.Join(b.Kit.Source(), "fs/h.h"))
	if err != nil {
		t.Fatal(err)
	}
	for name, tt := range map[string]struct {
		old, with string
		want      []string
	}{
		"a function more":    {"#define LIMIT", "static inline int new(int a) { return a; }\n#define LIMIT", nil},
		"a changed function": {"return a;", "return a + 1;", []string{"fs/direct.o", "fs/joined.o", "fs/outer.o"}},
		"a changed macro":    {"LIMIT 3", "LIMIT 4", nil},
		"a changed struct":   {"int a; }", "int b, a; }", []string{"fs/typed.o"}},
		"who knows":          {"#define LIMIT", "int tentative;\n#define LIMIT", []string{"fs/direct.o", "fs/joined.o", "fs/none.o", "fs/outer.o", "fs/typed.o"}},
	} {
		files := map[string][]byte{"fs/h.h": []byte(strings.Replace(string(original), tt.old, tt.with, 1))}
		r, err := b.Reach(t.Context(), x, g, nil, t.TempDir(), files, func(string) {})
		if err != nil {
			t.Fatal(err)
		}
		if d := cmp.Diff(tt.want, objects(r.Units)); d != "" {
			t.Errorf("%s: %s", name, d)
		}
	}
}

// A patch without one of its diffs asks the compiler only about what reads a file of that
// one; with it again, about nothing.
func TestDroppedDiffCompilesOnlyItsOwn(t *testing.T) {
	b, x, g := reachKit(t, map[string]string{
		"fs/a.h": "#define A 1\n", "fs/b.h": "#define B 1\n",
		"fs/a.c": "#include \"a.h\"\nint a = A;\n", "fs/b.c": "#include \"b.h\"\nint b = B;\n",
		"fs/both.c": "#include \"a.h\"\n#include \"b.h\"\nint both = A + B;\n", "fs/own.c": "int own;\n",
		"fs/idle.c": "#include \"a.h\"\n#ifdef A\nint idle;\n#endif\n",
	})
	ran := filepath.Join(t.TempDir(), "ran")
	compiler := filepath.Join(t.TempDir(), "gcc")
	script := "#!/bin/sh\nfor last; do :; done\necho $last >>" + ran + "\nexec " + b.Kit.Compiler + " \"$@\"\n"
	if err := os.WriteFile(compiler, []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	for _, units := range x.units {
		units[0].Compile[0] = compiler
	}
	all := map[string][]byte{"fs/a.h": []byte("#define A 2\n"), "fs/b.h": []byte("#define B 2\n"), "fs/own.c": []byte("int own = 3;\n")}
	for _, tt := range []struct {
		drop string
		want []string
	}{
		{"", []string{"fs/a.c", "fs/b.c", "fs/both.c", "fs/idle.c", "fs/own.c"}},
		{"fs/b.h", []string{"fs/both.c"}},
		{"fs/own.c", nil},
		{"", nil},
	} {
		files, work := maps.Clone(all), t.TempDir()
		delete(files, tt.drop)
		var known []Unit
		if files["fs/own.c"] != nil {
			known = x.units["fs/own.c"]
		}
		r, err := b.Reach(t.Context(), x, g, known, work, files, func(string) {})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := b.Compile(t.Context(), work, append(r.Units, known...), files); err != nil {
			t.Fatal(err)
		}
		said, err := os.ReadFile(ran)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			t.Fatal(err)
		}
		if d := cmp.Diff(tt.want, slices.Compact(slices.Sorted(slices.Values(strings.Fields(string(said)))))); d != "" {
			t.Errorf("without %q the compiler saw %s", tt.drop, d)
		}
		if err := os.RemoveAll(ran); err != nil {
			t.Fatal(err)
		}
	}
}

// Where a patch reaches too many sources, only the header that is to blame is named.
func TestTooManyNamesTheHeader(t *testing.T) {
	sources := map[string]string{"fs/wide.h": "#define WIDE 1\n", "fs/slim.h": "#define SLIM 1\n"}
	for i := range MaxAffected + 1 {
		sources[fmt.Sprintf("fs/%d.c", i)] = "#include \"wide.h\"\n#include \"slim.h\"\nint x = WIDE;\n"
	}
	b, x, g := reachKit(t, sources)
	files := map[string][]byte{"fs/wide.h": []byte("#define WIDE 2\n"), "fs/slim.h": []byte("#define SLIM 2\n")}
	_, err := b.Reach(t.Context(), x, g, nil, t.TempDir(), files, func(string) {})
	many, ok := errors.AsType[*TooManyError](err)
	if !ok || !slices.Equal(many.Files, []string{"fs/wide.h"}) || many.Objects != MaxAffected+1 {
		t.Errorf("%v", err)
	}
}
