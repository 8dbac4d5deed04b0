package kittest

import (
	"errors"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/afloat-project/afloat/internal/builder/kit"
)

// DebianDiff is what another version of the kernel's source package changes in
// one file. The test is skipped where the archive does not have that version.
func DebianDiff(t testing.TB, k *kit.Kit, version, path string) []byte {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "diff", "-u", "--label", "a/"+path, "--label", "b/"+path,
		filepath.Join(k.Source(), path), sourceFile(t, "linux-source-"+k.Ref.Series(), version, path))
	out, err := cmd.Output()
	if e, ok := errors.AsType[*exec.ExitError](err); !ok || e.ExitCode() != 1 {
		t.Fatalf("compare %s with that of %s: %v", path, version, err)
	}
	return out
}

// sourceFile takes one file out of a source package, once.
func sourceFile(t testing.TB, name, version, path string) string {
	t.Helper()
	return filepath.Join(SourceFiles(t, name, version, []string{path}), path)
}

// SourceFiles takes files out of a source package, once, and returns the folder that has them. The
// test is skipped where the archive does not have that version.
func SourceFiles(t testing.TB, name, version string, paths []string) string {
	t.Helper()
	dir, err := Cache(t).SourceFiles(t.Context(), name, version, paths)
	if _, failed := errors.AsType[*kit.CommandError](err); failed || kit.Absent(err) {
		t.Skipf("no %s=%s: %v", name, version, err)
	}
	if err != nil {
		t.Fatal(err)
	}
	return dir
}
