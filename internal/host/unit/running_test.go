package unit

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestWhichConfigurationIsRead(t *testing.T) {
	root := t.TempDir()
	for name, mode := range map[string]os.FileMode{"public": 0o644, "secret": 0o640, "writable": 0o666} {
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
		gid  int
		dir  os.FileMode
		want string
	}{{own, 9, 0o700, "public secret"}, {own + 1, 9, 0o755, "public"}, {own + 1, 9, 0o700, ""}, {own + 1, os.Getegid(), 0o750, "public secret"}} {
		p := Process{UID: c.uid, Dir: t.TempDir()}
		if err := os.WriteFile(filepath.Join(p.Dir, "status"), fmt.Appendf(nil, "Gid:\t%d\n", c.gid), 0o644); err != nil {
			t.Fatal(err)
		}
		for _, dir := range []string{root, filepath.Dir(root)} {
			if err := os.Chmod(dir, c.dir); err != nil {
				t.Fatal(err)
			}
		}
		if texts, ok := p.Running(root).Read("/*"); strings.Join(texts, " ") != c.want || ok {
			t.Errorf("%+v: read %q, %t", c, texts, ok)
		}
	}
}
