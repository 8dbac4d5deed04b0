package control

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
)

// A host that is switched off keeps no false alarm from being undone: the others go
// back, the fix may return to them, and the host is told when it is there again.
func TestAbsentHostKeepsNoRevertOpen(t *testing.T) {
	l := newLab(t, 6)
	id := l.start("good", canaryThenAll)
	l.tick(2 * time.Hour)
	l.hosts["h3"].silent = true
	l.tick(time.Minute)
	if _, err := l.do(state.Command{Verb: state.Revert, By: "op", Rollout: id, Reason: "false alarm"}); err != nil {
		t.Fatal(err)
	}
	l.tick(time.Hour)
	l.wantPhase(id, rollout.PhaseReverted)
	if got := l.running(digest('a')); len(got) != 1 {
		t.Errorf("%v still run it, want only the one that is away", got)
	}
	if _, err := l.do(state.Command{Verb: state.Allow, By: "op", Target: "good", Reason: "false alarm"}); err != nil {
		t.Fatal(err)
	}
	l.hosts["h3"].silent = false
	l.tick(time.Hour)
	if got := l.running(digest('a')); len(got) != 0 {
		t.Errorf("%v is back, and still runs what was taken off", got)
	}
	again := l.start("good", canaryThenAll)
	l.tick(2 * time.Hour)
	l.wantPhase(again, rollout.PhaseComplete)
	if got := l.running(digest('a')); len(got) != 6 {
		t.Errorf("only %v have the fix again", got)
	}
	l.checkReplay()
}
