package guest

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/afloat-project/afloat/internal/lab/guestwire"
)

// rounds is a context that ends after 200 rounds of the verifier, each of which calls Err.
type rounds struct {
	context.Context
	done    atomic.Int64
	between func()
}

func (r *rounds) Err() error {
	if r.done.Add(1) > 200 {
		return context.Canceled
	}
	r.between()
	return nil
}

// TestVerify finds what somebody else writes, and nothing else.
func TestVerify(t *testing.T) {
	path := filepath.Join(t.TempDir(), "disk")
	if err := os.WriteFile(path, make([]byte, 64*verifyBlock), 0o644); err != nil {
		t.Fatal(err)
	}
	for _, disturbed := range []bool{false, true} {
		other, err := os.OpenFile(path, os.O_WRONLY, 0) // not cut to nothing: a disk has its size at any time
		if err != nil {
			t.Fatal(err)
		}
		defer other.Close()
		ctx := &rounds{Context: t.Context(), between: func() {
			if disturbed {
				_, _ = other.WriteAt(make([]byte, 64*verifyBlock), 0)
			}
		}}
		var out bytes.Buffer
		if err := verify(ctx, path, &out); err != nil {
			if strings.Contains(err.Error(), "invalid argument") {
				t.Skipf("this file system has no direct I/O: %v", err)
			}
			t.Fatal(err)
		}
		var found guestwire.Verified
		if err := json.Unmarshal(out.Bytes(), &found); err != nil {
			t.Fatal(err)
		}
		if found.Operations == 0 || (found.Errors > 0) != disturbed || (found.First != "") != disturbed {
			t.Errorf("disturbed %v: found %+v", disturbed, found)
		}
	}
}
