package durable

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestWriteReplacesTheWholeFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	for _, text := range []string{"a long first text", "short"} {
		if err := Write(path, []byte(text), 0o640); err != nil {
			t.Fatal(err)
		}
		got, err := os.ReadFile(path)
		if err != nil || string(got) != text {
			t.Errorf("the file has %q (%v), want %q", got, err, text)
		}
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o640 {
		t.Errorf("the file's mode is %v (%v), want 0640", info.Mode(), err)
	}
}

func TestWriteLeavesNothingBehindWhenItFails(t *testing.T) {
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "taken"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := Write(filepath.Join(dir, "taken"), []byte("x"), 0o600); err == nil {
		t.Fatal("a folder was replaced by a file")
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 1 {
		t.Errorf("%v is there (%v), want only the folder", left, err)
	}
}

func TestWriteKeepsWhatIsNoOrdinaryFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := Write(path, []byte("x"), 0o600); err == nil {
		t.Error("a pipe was replaced by a file")
	}
	if info, err := os.Stat(path); err != nil || info.Mode().IsRegular() {
		t.Errorf("it is %v now (%v)", info.Mode(), err)
	}
}

func TestWriteInStaysInsideItsRoot(t *testing.T) {
	dir, err := os.OpenRoot(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	for _, text := range []string{"a longer text", "short"} {
		if err := WriteIn(dir, "f", []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := dir.ReadFile("f"); err != nil || string(got) != text {
			t.Errorf("got %q, %v; want %q", got, err, text)
		}
	}
	if files, err := os.ReadDir(dir.Name()); err != nil || len(files) != 1 {
		t.Errorf("got files %v, %v; want only f", files, err)
	}
	if WriteIn(dir, "../f", nil, 0o600) == nil {
		t.Error("wrote outside the root")
	}
}

func TestWriteJSONKeepsTheFileIfEncodingFails(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f")
	if err := WriteJSON(path, []int{1}, " ", 0o600); err != nil {
		t.Fatal(err)
	}
	if WriteJSON(path, func() {}, "", 0o600) == nil {
		t.Error("encoded a function")
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != "[\n 1\n]\n" {
		t.Errorf("got %q, %v", got, err)
	}
}
