package guest

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestExercise(t *testing.T) {
	tree := t.TempDir()
	if err := os.WriteFile(filepath.Join(tree, "file"), []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	run := func(e exercise) error {
		ctx, cancel := context.WithCancel(t.Context())
		defer time.AfterFunc(300*time.Millisecond, cancel).Stop()
		return e.run(ctx)
	}
	e := exercise{dir: filepath.Join(t.TempDir(), "new"), trees: []string{tree, "/proc/self", "/nowhere"}, pause: time.Millisecond}
	if err := run(e); err != nil {
		t.Error(err)
	}
	e.modules = []string{"/no/such.ko"}
	if err := run(e); err == nil || !strings.Contains(err.Error(), "such.ko") {
		t.Errorf("a module that is not there: %v", err)
	}
	for path, want := range map[string]bool{
		"/proc/kmsg": true, "/proc/1/mem": true, "/proc/meminfo": false, "/sys/kernel/debug": true, "/sys/kernel/debug/x": true,
		"/sys/kernel/mm": false, "/sys/devices/pci0/resource0_wc": true, "/sys/devices/pci0/resource": false,
	} {
		if blocking.MatchString(path) != want {
			t.Errorf("%s is read: %t", path, want)
		}
	}
}
