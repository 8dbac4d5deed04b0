package boot

import (
	"os"
	"path/filepath"
	"testing"
)

func TestNewest(t *testing.T) {
	root := t.TempDir()
	for _, release := range []string{"6.1.0-9-amd64", "6.1.0-10-amd64", "6.1.0-11-cloud-amd64", "6.1.0-12-amd64"} {
		for _, path := range []string{"boot/vmlinuz-" + release, "lib/modules/" + release + "/modules.dep"} {
			if release == "6.1.0-12-amd64" && path[0] == 'l' { // removed
				continue
			}
			path = filepath.Join(root, path)
			if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, nil, 0o644); err != nil {
				t.Fatal(err)
			}
		}
	}
	for running, want := range map[string]string{"6.1.0-9-amd64": "6.1.0-10-amd64", "6.1.0-10-amd64": "", "6.1.0-11-cloud-amd64": "", "6.1.0-99-amd64": ""} {
		if got, err := Newest(root, running); got != want || err != nil {
			t.Errorf("beside %s: %q, %v, want %q", running, got, err, want)
		}
	}
}

func TestLater(t *testing.T) {
	sorted := []string{"5.10.0-28-amd64", "6.1.0-9-amd64", "6.1.0-10-amd64", "6.12.9+deb13-amd64", "6.12.10+deb13-amd64", "6.12.10+deb13.1-amd64"}
	for i, a := range sorted {
		for j, b := range sorted {
			if got := later(a, b); got != (i > j) {
				t.Errorf("later(%s, %s) is %v", a, b, got)
			}
		}
	}
}
