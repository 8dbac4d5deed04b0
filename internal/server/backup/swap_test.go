package backup

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// swapper replaces a path with a FIFO once its header is in the archive, just before it is opened.
type swapper string

func (path swapper) Write(p []byte) (int, error) {
	if !bytes.HasPrefix(p, []byte(filepath.Base(string(path)))) {
		return len(p), nil
	}
	return len(p), errors.Join(os.Remove(string(path)), syscall.Mkfifo(string(path), 0o600))
}

func TestBackupDoesNotWaitForAFIFO(t *testing.T) {
	for _, name := range []string{"file", "folder"} {
		dir, err := os.OpenRoot(t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = dir.Close() })
		if err := errors.Join(dir.WriteFile("file", nil, 0o600), dir.Mkdir("folder", 0o700)); err != nil {
			t.Fatal(err)
		}
		done := make(chan error, 1)
		go func() { done <- archive(swapper(filepath.Join(dir.Name(), name)), dir) }()
		select {
		case err := <-done:
			if err == nil {
				t.Errorf("%s: the backup succeeded without it", name)
			}
		case <-time.After(10 * time.Second):
			t.Errorf("%s: the backup hangs", name)
		}
	}
}
