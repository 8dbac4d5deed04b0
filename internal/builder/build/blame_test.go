package build

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/afloat-project/afloat/internal/builder/elfdiff"
	"github.com/afloat-project/afloat/internal/builder/kbuild"
	"github.com/afloat-project/afloat/internal/builder/kit"
	"github.com/afloat-project/afloat/internal/builder/kit/kittest"
	"github.com/afloat-project/afloat/internal/builder/patch"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

// Diffs that stand in the way are left out whole, each with its reason, and so are CVEs that only they name.
func TestMakeWithout(t *testing.T) {
	inputs := func(names ...string) (in []Input) {
		for _, n := range names {
			in = append(in, Input{Name: n, Text: []byte("CVE-" + n + ", beside CVE-refused")})
		}
		return in
	}
	bad := map[string]func() error{
		"refused": func() error {
			return &elfdiff.RefusedError{Refusals: []elfdiff.Refusal{{Symbol: "f", Why: "because", Diffs: []string{"good", "refused"}}}}
		},
		"conflicts": func() error {
			return &ClashError{ConflictError: &patch.ConflictError{Patch: "conflicts", Why: "no"}, With: "good"}
		},
		"broken": func() error { return &kbuild.CompileError{Patched: true, Diffs: []string{"broken"}} },
	}
	try := func(o Options) (*Draft, error) {
		for _, in := range o.Patches {
			if fail := bad[in.Name]; fail != nil {
				return nil, fail()
			}
		}
		return &Draft{Manifest: bundle.Manifest{CVEs: o.CVEs}}, nil
	}
	o := Options{KeepGoing: true, Patches: inputs("good", "refused", "conflicts", "broken"), CVEs: []string{"CVE-good", "CVE-refused"}, Progress: func(string) {}}
	d, err := o.makeWithout(try)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff([]string{"CVE-good"}, d.Manifest.CVEs); diff != "" {
		t.Error(diff)
	}
	var notes strings.Builder
	notes.WriteString(strings.Join(d.Manifest.Evidence.Notes, "\n"))
	for _, w := range d.Manifest.Waivers {
		notes.WriteString("\n" + string(w.Kind) + " " + w.Of + ": " + w.Reason)
	}
	for _, want := range []string{"leave out refused: cannot live patch f in good, refused: because", "leave out conflicts: ", "leave out broken: ", "CVE-refused is not listed as fixed"} {
		if !strings.Contains(notes.String(), want) {
			t.Errorf("notes %q, want %q", notes.String(), want)
		}
	}
	// What hosts have from an earlier bundle is never taken away, nor is everything left out.
	o.On = &Predecessor{Manifest: bundle.Manifest{Sources: make([]bundle.Source, 2)}}
	if _, err := o.makeWithout(try); err == nil {
		t.Error("a diff of the earlier bundle was left out")
	}
	if _, err := (Options{KeepGoing: true, Patches: inputs("broken")}).makeWithout(try); err == nil {
		t.Error("nothing is left, and that is no error")
	}
}

func TestSkipsAreReportedOnce(t *testing.T) {
	try := func(o Options) (*Draft, error) {
		if name := o.Patches[0].Name; name != "good" {
			return nil, &elfdiff.RefusedError{Refusals: []elfdiff.Refusal{{Why: "fault of " + name, Diffs: []string{name}}}}
		}
		return &Draft{}, nil
	}
	for _, c := range []struct {
		second  string
		reports bool
		want    int
	}{{"good", false, 1}, {"good", true, 0}, {"worse", true, 1}} {
		var printed string
		o := Options{KeepGoing: true, ReportsSkips: c.reports, Patches: []Input{{Name: "bad"}, {Name: c.second}}, Progress: func(line string) { printed += line }}
		_, err := o.makeWithout(try)
		if (err == nil) != (c.second == "good") || strings.Count(printed, "fault of") != c.want {
			t.Errorf("%+v: %v, printed %q", c, err, printed)
		}
	}
}

// Of several diffs that one refusal may be about, only those that it is about stay left out.
func TestMakeWithoutTheInnocent(t *testing.T) {
	o := Options{KeepGoing: true, Progress: func(string) {}, Patches: []Input{{Name: "a"}, {Name: "bad"}, {Name: "b"}, {Name: "worse"}, {Name: "c"}}}
	try := func(o Options) (*Draft, error) {
		var names []string
		guilty := false
		for _, in := range o.Patches {
			names = append(names, in.Name)
			guilty = guilty || in.Name == "bad" || in.Name == "worse"
		}
		if guilty {
			return nil, &elfdiff.RefusedError{Refusals: []elfdiff.Refusal{{Symbol: "f", Diffs: names}}}
		}
		return &Draft{}, nil
	}
	d, err := o.makeWithout(try)
	if err != nil {
		t.Fatal(err)
	}
	var left []string
	for _, w := range d.Manifest.Waivers {
		left = append(left, w.Of)
	}
	slices.Sort(left)
	if diff := cmp.Diff([]string{"bad", "worse"}, left); diff != "" {
		t.Error(diff)
	}
}

// A refusal names the diff that it is about, also where others touch the same file.
func TestResponsible(t *testing.T) {
	k := &kit.Kit{Dir: t.TempDir()}
	const file = "fs/x.c"
	text := "struct s {\n\tint a;\n};\n\nstatic int f(void)\n{\n\treturn 1;\n}\n\nstatic int g(void)\n{\n\treturn 2;\n}\n\nstatic int limit = 3;\n"
	if err := errors.Join(os.MkdirAll(filepath.Join(k.Source(), "fs"), 0o755), os.WriteFile(filepath.Join(k.Source(), file), []byte(text), 0o644),
		os.WriteFile(filepath.Join(k.Source(), "fs/Makefile"), nil, 0o644)); err != nil {
		t.Fatal(err)
	}
	diff := func(name string, line int, old, with string) Input {
		return Input{name, fmt.Appendf(nil, "--- a/%[1]s\n+++ b/%[1]s\n@@ -%[2]d,1 +%[2]d,1 @@\n-%[3]s\n+%[4]s\n", file, line, old, with)}
	}
	b := &builder{Options: Options{Kit: k, Progress: func(string) {}, Patches: []Input{
		diff("of-s", 2, "\tint a;", "\tlong a;"), diff("of-f", 7, "\treturn 1;", "\treturn 11;"), diff("of-g", 12, "\treturn 2;", "\treturn 22;"),
		diff("of-limit", 15, "static int limit = 3;", "static int limit = 33;"), diff("of-f-too", 7, "\treturn 11;", "\treturn 111;"),
		{"other", []byte("--- /dev/null\n+++ b/fs/y.c\n@@ -0,0 +1 @@\n+int y;\n")},
	}}}
	b.units = []kbuild.Unit{{Object: "fs/x.o", Source: file}}
	if err := b.apply(); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct{ symbol, source, want string }{
		{"struct s", file, "of-s"},
		{"struct s", file + ":2", "of-s"},
		{"f.isra.0", file + ":5", "of-f, of-f-too"},
		{"f", file + ":7", "of-f-too"},
		{"g", "fs/x.o", "of-g"},
		{"variable limit", file, "of-limit"},
		{"somebody", file, "of-f, of-f-too, of-g, of-limit, of-s"},
		{"fs/y.c", "", "other"},
	} {
		err := b.explain(&elfdiff.RefusedError{Refusals: []elfdiff.Refusal{{Symbol: tt.symbol, Source: tt.source}}})
		if refused, ok := errors.AsType[*elfdiff.RefusedError](err); !ok || strings.Join(refused.Refusals[0].Diffs, ", ") != tt.want {
			t.Errorf("%s in %s: %v, want %s", tt.symbol, tt.source, err, tt.want)
		}
	}
}

func TestDefinition(t *testing.T) {
	const file = "static int a(int x);\n\nstatic int a(int x)\n{\n\treturn b(x);\n}\n\nint\nb(int x,\n  int y)\n{\n\tif (x) {\n\t}\n}\n\nint c;\n\nstruct d;\nstruct d {\n\tint e;\n};\n"
	for name, want := range map[string]string{
		"a": "static int a(int x)\n{\n\treturn b(x);", "a.isra.0": "static int a(int x)\n{\n\treturn b(x);",
		"b": "b(int x,\n  int y)\n{\n\tif (x) {\n\t}", "c": "", "variable c": "int c;", "struct d": "struct d {\n\tint e;", "d": "",
	} {
		if got := string(definition([]byte(file), name)); got != want {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
}

// Two diffs of one name are told apart, so that only the one that is refused is left out.
func TestNamesApart(t *testing.T) {
	o := Options{Patches: []Input{{Name: "fix"}, {Name: "fix"}, {Name: "other"}, {Name: "fix (3)"}, {Name: "fix"}}}
	o.nameApart()
	var names []string
	for _, in := range o.Patches {
		names = append(names, in.Name)
	}
	if d := cmp.Diff([]string{"fix", "fix (2)", "other", "fix (3)", "fix (4)"}, names); d != "" {
		t.Error(d)
	}
}

// With --keep-going, each diff that cannot be live patched is left out with all its files,
// for its own reason; the others are built.
func TestKeepGoing(t *testing.T) {
	k := kittest.Open(t, testKernel)
	join := func(name string, parts ...Input) Input {
		in := Input{Name: name}
		for _, p := range parts {
			in.Text = append(in.Text, p.Text...)
		}
		return in
	}
	const version, cmdline, entry = "fs/proc/version.c", "fs/proc/cmdline.c", "arch/x86/entry/entry_64.S"
	release := edited(t, k, version, "utsname()->release,", "utsname()->nodename,")
	o := options(t, k, "going",
		join("good", release),
		// Its second file would be built alone.
		join("boot", edited(t, k, version, `proc_create_single("version",`, `proc_create_single("versions",`), edited(t, k, cmdline, `seq_puts(m, saved_command_line);`, `seq_puts(m, "boot");`)),
		join("assembly", edited(t, k, entry, "SYM_CODE_START(entry_SYSCALL_64)\n", "SYM_CODE_START(entry_SYSCALL_64)\n\tnop\n")),
		join("broken", edited(t, k, cmdline, `seq_puts(m, saved_command_line);`, `seq_puts(m, missing);`)),
		join("again", edited(t, k, version, "utsname()->release,", "utsname()->machine,")),
	)
	o.KeepGoing = true
	out, err := Build(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	left := map[string]string{}
	for _, w := range out.Manifest.Waivers {
		left[w.Of] = w.Reason
	}
	for diff, why := range map[string]string{"boot": "boot", "assembly": "assembly", "broken": "compile", "again": "conflicts with good"} {
		if !strings.Contains(left[diff], why) {
			t.Errorf("%s was left out for %q, want %q", diff, left[diff], why)
		}
	}
	if m := out.Manifest; len(left) != 4 || len(m.Sources) != 1 || len(m.Functions) != 1 || m.Functions[0].Name != "version_proc_show" {
		t.Errorf("left out %v, sources %d, functions %v", left, len(m.Sources), m.Functions)
	}
}
