package linktest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/host/boot"
)

// build compiles a program and its library in a directory that any user can read. It returns the program, and a
// function that runs a script there.
func build(t *testing.T) (program string, script func(string)) {
	t.Helper()
	if _, err := exec.LookPath("gcc"); err != nil || testing.Short() {
		t.Skip("needs gcc")
	}
	dir := t.TempDir()
	script = func(text string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "sh", "-ec", `lib() { echo "$1" | gcc -xc -shared -fPIC -o libshop.so $2 -; }; `+text)
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", text, err, out)
		}
	}
	script(`chmod 755 . ..; echo 'V1 { *; };' >v1; echo 'V2 { *; };' >v2
lib 'int price(void) { return 0; }' -Wl,--version-script=v1
echo 'int price(void); int main(void) { return price(); }' | gcc -xc -o shop - -L. -lshop -Wl,-rpath,$PWD`)
	return filepath.Join(dir, "shop"), script
}

func testOne(t *testing.T, program string, mapped ...string) Result {
	t.Helper()
	results, err := Test(t.Context(), boot.Here, []Program{{Path: "/no/such/program"}, {Path: "/bin/sh"}, {Path: program, Mapped: mapped}})
	if err != nil || results[0].Judged || !results[1].Comparable() {
		t.Fatalf("got %+v, %v", results, err)
	}
	return results[2]
}

func TestNewProblems(t *testing.T) {
	program, script := build(t)
	library := filepath.Join(filepath.Dir(program), "libshop.so")
	for _, c := range []struct{ change, want string }{
		{":", ""},
		{"lib 'int cost(void) { return 0; }' -Wl,--version-script=v1", "undefined symbol: price"},
		{"lib 'int price(void) { return 0; }' -Wl,--version-script=v2", "version `V1' not found"},
		{"echo >libshop.so", "file too short"},
		{"rm libshop.so", "libshop.so => not found"},
	} {
		script(c.change)
		got := testOne(t, program, library)
		if !got.Judged || (len(got.Problems) == 0) != (c.want == "") || !strings.Contains(strings.Join(got.Problems, "\n"), c.want) {
			t.Errorf("after %s: got %+v; want %q", c.change, got, c.want)
		}
	}
	if got := testOne(t, program); got.Comparable() {
		t.Errorf("a running program whose library the loader does not find is a baseline: %+v", got)
	}
	script(`printf '#!/bin/sh\n' >shop`)
	if got := testOne(t, program); got.Judged {
		t.Errorf("a script: got %+v", got)
	}
}

func TestAPluginTakesSymbolsFromItsProgram(t *testing.T) {
	program, script := build(t)
	plugin := filepath.Join(filepath.Dir(program), "plugin.so")
	calling := func(function string) Result {
		script(fmt.Sprintf(`echo 'int %[1]s(void), unused(void); int hook(void) { return %[1]s() + unused(); }
__attribute__((constructor)) static void run(void) { __builtin_trap(); }' | gcc -xc -shared -fPIC -o plugin.so -`, function))
		return testOne(t, program, plugin, plugin+".renamed")
	}
	before := calling("getpid")
	if !before.Comparable() || len(before.Problems) != 1 {
		t.Fatalf("got %+v", before)
	}
	if added := calling("price").Since(before.Problems); len(added) > 0 {
		t.Errorf("a symbol of the program's library: %q", added)
	}
	if added := calling("cost").Since(before.Problems); len(added) != 1 || !strings.Contains(added[0], "cost") {
		t.Errorf("a symbol that nothing has: %q", added)
	}
	script("echo >plugin.so")
	if added := testOne(t, program, plugin).Since(before.Problems); len(added) != 1 {
		t.Errorf("a truncated plugin: %q", added)
	}
	script("chmod 666 plugin.so")
	if got := testOne(t, program, plugin); !got.Judged || len(got.Problems) > 0 {
		t.Errorf("the loader has read a file that anyone can write: %+v", got)
	}
}

func TestALibraryMayChangeItsFileName(t *testing.T) {
	const library = `mkdir own a; main='int x(void); int main(void) { return x(); }'
echo 'int x(void) { return 0; }' | gcc -xc -shared -fPIC -Wl,-soname,libx.so.1 -o own/libx.so.1.0 -; ln -s libx.so.1.0 own/libx.so.1
`
	for name, c := range map[string]struct{ build, alsoMapped string }{
		"the unit's LD_LIBRARY_PATH": {`echo "$main" | gcc -xc -o shop - -xnone own/libx.so.1`, "libshop.so"},
		"RUNPATH, beside another copy": {`echo "$main" | gcc -xc -o shop - -xnone own/libx.so.1 -Wl,-rpath,$PWD/own
cp libshop.so a/libother.so; echo 'int y;' | gcc -xc -shared -fPIC -Wl,-soname,libx.so.1 -o a/libx.so.1 -`, "a/libother.so"},
		"a plugin that uses it": {`echo 'int x(void); int y(void) { return x(); }' | gcc -xc -shared -fPIC -o a/plugin.so -`, "a/plugin.so"},
	} {
		program, script := build(t)
		script(library + c.build)
		dir := filepath.Dir(program)
		mapped := []string{dir + "/own/libx.so.1.0", dir + "/" + c.alsoMapped}
		before := testOne(t, program, mapped...)
		script("mv own/libx.so.1.0 own/libx.so.1.1; ln -sf libx.so.1.1 own/libx.so.1")
		if added := testOne(t, program, mapped...).Since(before.Problems); !before.Comparable() || len(added) > 0 {
			t.Errorf("%s: %v are new after %+v", name, added, before)
		}
	}
}

func TestTheLoaderHasNoPrivileges(t *testing.T) {
	program, script := build(t)
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	script("chmod 600 libshop.so")
	if got := testOne(t, program); len(got.Problems) == 0 {
		t.Errorf("the loader has read a library that only root can read: %+v", got)
	}
}

func TestAProgramThatOthersCanReplaceIsNotLoaded(t *testing.T) {
	program := filepath.Join(t.TempDir(), "shop")
	code, err := os.ReadFile("/bin/sh")
	if err := errors.Join(err, os.WriteFile(program, code, 0o755), os.Chmod(program, 0o777)); err != nil {
		t.Fatal(err)
	}
	run := func(context.Context, string, ...string) (string, error) {
		t.Error("the loader ran")
		return "", nil
	}
	if got, err := Test(t.Context(), run, []Program{{Path: program}}); err != nil || got[0].Judged {
		t.Errorf("got %+v, %v", got, err)
	}
}
