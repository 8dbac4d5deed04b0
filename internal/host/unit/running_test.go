package unit

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestWhichConfigurationIsRead(t *testing.T) {
	root := t.TempDir()
	for name, mode := range map[string]os.FileMode{"public": 0o644, "secret": 0o600, "writable": 0o666} {
		if err := os.WriteFile(filepath.Join(root, name), []byte(name), mode); err != nil {
			t.Fatal(err)
		}
		if err := os.Chmod(filepath.Join(root, name), mode); err != nil {
			t.Fatal(err)
		}
	}
	own := uint32(os.Geteuid())
	for _, c := range []struct {
		uid  uint32
		dir  os.FileMode
		want string
	}{{own, 0o700, "public secret"}, {own + 1, 0o755, "public"}, {own + 1, 0o700, ""}} {
		for _, dir := range []string{root, filepath.Dir(root)} {
			if err := os.Chmod(dir, c.dir); err != nil {
				t.Fatal(err)
			}
		}
		if texts, ok := (Process{UID: c.uid}).Running(root).Read("/*"); strings.Join(texts, " ") != c.want || ok {
			t.Errorf("%+v: read %q, %t", c, texts, ok)
		}
	}
}
