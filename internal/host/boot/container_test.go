package boot

import (
	"os"
	"path/filepath"
	"testing"
)

func TestOnlyAContainerMayHideTheBuildID(t *testing.T) {
	root := t.TempDir()
	if id, err := kernelAt(root); err == nil || InContainer(root) {
		t.Fatalf("outside a container: got %+v", id)
	}
	if err := os.WriteFile(filepath.Join(root, ".dockerenv"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	id, err := kernelAt(root)
	if err != nil || id.Release == "" || id.Mismatch(id) == "" {
		t.Errorf("got %+v, %v; want a release, in an identity that matches nothing", id, err)
	}
}
