package linktest

import (
	"context"
	"errors"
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

func TestUnresolved(t *testing.T) {
	program, script := build(t)
	for _, c := range []struct{ change, want string }{
		{":", ""},
		{"lib 'int cost(void) { return 0; }' -Wl,--version-script=v1", "undefined symbol: price"},
		{"lib 'int price(void) { return 0; }' -Wl,--version-script=v2", "version `V1' not found"},
		{"echo >libshop.so", "file too short"},
		{"rm libshop.so", "libshop.so => not found"},
	} {
		script(c.change)
		got, err := Unresolved(t.Context(), boot.Here, program)
		if err != nil || (len(got) == 0) != (c.want == "") || !strings.Contains(strings.Join(got, "\n"), c.want) {
			t.Errorf("after %s: got %q, %v; want %q", c.change, got, err, c.want)
		}
	}
	script(`printf '#!/bin/sh\n' >shop`)
	if got, err := Unresolved(t.Context(), boot.Here, program); !errors.Is(err, ErrNoResult) {
		t.Errorf("a script: got %q, %v", got, err)
	}
}

func TestTheLoaderHasNoPrivileges(t *testing.T) {
	program, script := build(t)
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	script("chmod 600 libshop.so")
	if got, err := Unresolved(t.Context(), boot.Here, program); len(got) == 0 {
		t.Errorf("the loader has read a library that only root can read (%v)", err)
	}
}

func TestAProgramThatOthersCanReplaceIsNotLoaded(t *testing.T) {
	program := filepath.Join(t.TempDir(), "shop")
	if err := errors.Join(os.WriteFile(program, nil, 0o755), os.Chmod(program, 0o777)); err != nil {
		t.Fatal(err)
	}
	run := func(context.Context, string, ...string) (string, error) {
		t.Error("the loader ran")
		return "", nil
	}
	if _, err := Unresolved(t.Context(), run, program); !errors.Is(err, ErrNoResult) {
		t.Errorf("got %v", err)
	}
}
