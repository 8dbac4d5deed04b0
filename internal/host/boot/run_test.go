package boot

import (
	"context"
	"errors"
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
	start := time.Now()
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if _, err := Here(ctx, "sh", "-c", "sleep 60 & sleep 60"); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("one that hangs: %v", err)
	}
	if said, err := Here(t.Context(), "sh", "-c", "sleep 60 & echo done"); err != nil || said != "done\n" {
		t.Errorf("one that leaves somebody behind: %q, %v", said, err)
	}
	if took := time.Since(start); took > 30*time.Second {
		t.Errorf("it took %s", took)
	}
	_, err := Here(t.Context(), "sh", "-c", "echo E: Failed to fetch x >&2; for i in 1 2 3; do echo talk; done; exit 1")
	if err == nil || Complaint(err) != "E: Failed to fetch x\n" || !strings.Contains(err.Error(), "talk") {
		t.Errorf("what went wrong is said on standard error, among others: %v", err)
	}
}
