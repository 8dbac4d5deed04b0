package guest

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/lab/guestwire"
)

// TestVerify finds what somebody else writes, and nothing else.
func TestVerify(t *testing.T) {
	path := filepath.Join(t.TempDir(), "disk")
	if err := os.WriteFile(path, make([]byte, 64*verifyBlock), 0o644); err != nil {
		t.Fatal(err)
	}
	for _, disturbed := range []bool{false, true} {
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		defer cancel()
		if disturbed {
			other, err := os.OpenFile(path, os.O_WRONLY, 0) // not cut to nothing: a disk has its size at any time
			if err != nil {
				t.Fatal(err)
			}
			defer other.Close()
			go func() {
				for ctx.Err() == nil {
					_, _ = other.WriteAt(make([]byte, 64*verifyBlock), 0)
				}
			}()
		}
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
