package safefile

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"testing"

	"golang.org/x/sys/unix"
)

// tree changes into a new directory. Anyone can write to its directory open, which so stands for another user's.
func tree(t *testing.T) {
	t.Helper()
	t.Chdir(t.TempDir())
	const script = `umask 022; mkdir own; mkdir -m 777 open; mkdir -m 1777 sticky; mkdir open/below
for file in own/file open/file sticky/file own/secret; do printf text >$file; done
ln -s file own/relative; ln -s "$PWD/own" own/absolute; ln -s ../open own/out; ln -s loop own/loop; ln -s ../own/file sticky/link
ln -s ../own/secret open/link; ln -s ../own open/dir; ln -s ../own/new open/dangling; ln -s ../file open/below/link; ln -s /dev/null open/device
mkfifo open/fifo`
	if out, err := exec.Command("sh", "-ec", script).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

func TestReadFile(t *testing.T) {
	tree(t)
	for path, want := range map[string]error{
		"own/file": nil, "own/relative": nil, "own/absolute/relative": nil, "own/out/../own//./file": nil, "own/out/file": nil, "sticky/link": nil,
		"/proc/self/cwd/own/relative": nil,
		"open/link":                   ErrForeign, "open/dir/file": ErrForeign, "own/out/link": ErrForeign, "open/below/link": ErrForeign,
		"open/device": ErrForeign, "open/fifo": ErrForeign, "open/fifo/file": unix.ENOTDIR,
		"own/loop": unix.ELOOP, "own/file/x": unix.ENOTDIR, "own/absent": fs.ErrNotExist, "open/absent": fs.ErrNotExist, "": fs.ErrNotExist,
	} {
		text, err := ReadFile(path)
		if !errors.Is(err, want) || (err == nil) != (string(text) == "text") {
			t.Errorf("%q: got %q, %v; want %v", path, text, err, want)
		}
	}
	for _, path := range []string{"/dev/null", "/proc/net/route", "/proc/1/stat"} {
		if _, err := ReadFile(path); err != nil {
			t.Error(err)
		}
	}
}

func TestWritesAreNotRedirected(t *testing.T) {
	tree(t)
	for _, path := range []string{"open/link", "open/dangling", "open/dir/secret", "open/fifo"} {
		if WriteFile(path, nil, 0o600) == nil {
			t.Errorf("wrote to %s", path)
		}
	}
	if Replace("open/dir/secret", nil, 0o600) == nil || Remove("open/dir/secret") == nil {
		t.Error("followed a link to a directory")
	}
	if err := errors.Join(Replace("open/link", []byte("x"), 0o600), WriteFile("open/file", []byte("x"), 0o600)); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{"own/secret": "text", "open/link": "x", "open/file": "x"} {
		if got, err := os.ReadFile(path); string(got) != want {
			t.Errorf("%s has %q (%v), want %q", path, got, err, want)
		}
	}
	if _, err := os.Lstat("own/new"); err == nil {
		t.Error("created a file through a link")
	}
}

func TestPinnedSurvivesASwap(t *testing.T) {
	tree(t)
	err := Pinned("open/below", func(dir string) error {
		return errors.Join(os.Rename("open/below", "open/moved"), os.Symlink("../own", "open/below"), os.WriteFile(dir+"/new", nil, 0o600))
	})
	if _, missing := os.Stat("open/moved/new"); err != nil || missing != nil {
		t.Error(err, missing)
	}
}

func TestTrusted(t *testing.T) {
	tree(t)
	for path, want := range map[string]error{
		"own/absolute/relative": nil, "sticky/file": nil, "/bin/sh": nil, "own/absent": fs.ErrNotExist,
		"open/file": ErrForeign, "own/out/below": ErrForeign, "open/dir/file": ErrForeign, "sticky": ErrForeign, "sticky/absent": ErrForeign,
	} {
		if err := Trusted(path); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", path, err, want)
		}
	}
}
