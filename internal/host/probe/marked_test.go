package probe

import (
	"os"
	"testing"
	"testing/fstest"
)

func TestRebootRequestWithAnEmptyList(t *testing.T) {
	h := &Host{Root: t.TempDir()}
	if err := os.CopyFS(h.Root, fstest.MapFS{"run/reboot-required": {}, "run/reboot-required.pkgs": {}}); err != nil {
		t.Fatal(err)
	}
	if got, err := h.marked(t.Context()); len(got) != 1 || err != nil {
		t.Errorf("got %q, %v, want an unknown package", got, err)
	}
}
