package boot

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/subprocess"
)

// TestProgramsAreBounded: one that does not stop talking, or leaves somebody behind who holds its output, keeps
// neither the host's memory nor its agent.
func TestProgramsAreBounded(t *testing.T) {
	if _, err := Here(t.Context(), "yes"); !errors.Is(err, subprocess.ErrOutputLimit) {
		t.Errorf("one that goes on talking: %v", err)
	}
	ended := filepath.Join(t.TempDir(), "ended")
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if _, err := Here(ctx, "sh", "-c", `(sleep 60; touch "$0") & wait`, ended); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("one that hangs: %v", err)
	}
	if said, err := Here(t.Context(), "sh", "-c", `(sleep 60; touch "$0") & echo done`, ended); err != nil || said != "done\n" {
		t.Errorf("one that leaves somebody behind: %q, %v", said, err)
	}
	if _, err := os.Stat(ended); err == nil {
		t.Error("it waited for a process that was left behind")
	}
	_, err := Here(t.Context(), "sh", "-c", "echo E: Failed to fetch x >&2; for i in 1 2 3; do echo talk; done; exit 1")
	if err == nil || Complaint(err) != "E: Failed to fetch x\n" || !strings.Contains(err.Error(), "talk") {
		t.Errorf("what went wrong is said on standard error, among others: %v", err)
	}
}
