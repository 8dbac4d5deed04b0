package cluster

import (
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/model/audit"
)

// A stop lasts also when the disk is full.
func TestStopOnAFullDisk(t *testing.T) {
	path := t.TempDir()
	if err := unix.Mount("tmpfs", path, "tmpfs", 0, "size=1m"); err != nil {
		t.Skipf("mount a small disk: %v", err)
	}
	defer func() { _ = unix.Unmount(path, unix.MNT_DETACH) }() // it is gone with the machine
	dir, err := os.OpenRoot(path)
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	b := Open(dir)
	if err := dir.WriteFile("full", make([]byte, 2<<20), 0o600); err == nil {
		t.Fatal("the disk is not full")
	}
	b.Set(&plan.Stop{By: "root", Reason: "drill"}, nil, audit.Actor{}, "drill")
	if err := b.save(); err != nil {
		t.Error(err)
	}
	if stop := Open(dir).Stopped(); stop == nil || stop.Reason != "drill" {
		t.Errorf("after a restart: %v", stop)
	}
}
