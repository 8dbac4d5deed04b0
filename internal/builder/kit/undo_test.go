package kit_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/afloat-project/afloat/internal/builder/kit"
	"github.com/afloat-project/afloat/internal/builder/kit/kittest"
	"github.com/afloat-project/afloat/internal/builder/patch"
)

// TestUndo: the diff makes of a kernel's file what it was in another package.
func TestUndo(t *testing.T) {
	const file, other = "fs/ext4/xattr.c", "6.1.176-1"
	k := kittest.Open(t, "debian:6.1.0-47-amd64")
	dir := kittest.SourceFiles(t, "linux-source-6.1", other, []string{file})
	diff, err := kittest.Cache(t).Undo(t.Context(), k, other, []string{file})
	if err != nil {
		t.Fatal(err)
	}
	p, err := patch.Parse("undo", diff)
	if err != nil {
		t.Fatal(err)
	}
	got, err := patch.Apply(func(name string) ([]byte, error) { return os.ReadFile(filepath.Join(k.Source(), name)) }, p)
	if err != nil {
		t.Fatal(err)
	}
	want, err := os.ReadFile(filepath.Join(dir, file))
	if err != nil {
		t.Fatal(err)
	}
	if string(got.Files[file]) != string(want) {
		t.Error("the file is not what it was")
	}
	for _, bad := range []string{"../../etc/passwd", "fs/ext4/none.c"} {
		if _, err := kittest.Cache(t).Undo(t.Context(), k, other, []string{bad}); err == nil {
			t.Errorf("%s can be undone", bad)
		}
	}
	if _, err := kittest.Cache(t).Undo(t.Context(), &kit.Kit{Ref: kit.Ref{Distro: kit.RHEL}}, other, []string{file}); err == nil {
		t.Error("another distribution's kernel can be undone")
	}
}
