package filelock

import (
	"context"
	"errors"
	"path/filepath"
	"testing"
)

func TestLockExcludesUntilClosed(t *testing.T) {
	path, busy := filepath.Join(t.TempDir(), "lock"), errors.New("busy")
	ended, cancel := context.WithCancelCause(t.Context())
	cancel(busy)
	first, err := Open(ended, path, 0o600)
	if err != nil {
		t.Fatalf("a free lock needs no waiting: %v", err)
	}
	if _, err := Open(ended, path, 0o600); !errors.Is(err, busy) {
		t.Errorf("a held lock: got %v, want the context's cause", err)
	}
	go first.Close()
	second, err := Open(t.Context(), path, 0o600)
	if err != nil {
		t.Fatalf("a released lock: %v", err)
	}
	second.Close()
}
