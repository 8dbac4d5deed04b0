package probe

import (
	"context"
	"os"
	"path/filepath"
	"testing"
)

// A run keeps its ID from the start of its activation, when a forking service has no main process yet.
func TestAUnitThatWasStartingIsDescribedAgain(t *testing.T) {
	state := "ActiveState=activating\nMainPID=0\n"
	h := &Host{Root: t.TempDir(), Ask: func(context.Context, string, ...string) (string, error) {
		return "Id=db.service\nInvocationID=run1\n" + state, nil
	}}
	dir := filepath.Join(h.Root, invocations)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("run1", filepath.Join(dir, "invocation:db.service")); err != nil {
		t.Fatal(err)
	}
	if _, err := h.describeUnits(t.Context(), []string{"db.service"}, false); err != nil {
		t.Fatal(err)
	}
	state = "ActiveState=active\nMainPID=7\n"
	known, err := h.describeUnits(t.Context(), []string{"db.service"}, false)
	if db := known["db.service"]; err != nil || !db.Active || db.MainPID != 7 {
		t.Errorf("got %+v, %v", db.Details, err)
	}
}
