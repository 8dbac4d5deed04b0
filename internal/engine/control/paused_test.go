package control

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
)

// TestPausedIsWatched: who pauses to think loses no protection.
func TestPausedIsWatched(t *testing.T) {
	l := newLab(t, 100)
	id := l.start("good", "waves: [{name: canary, size: 10, soak: 1h}, {size: 100%, soak: 1h}]")
	l.beat(10 * time.Second)
	l.beat(10 * time.Second)
	if _, err := l.do(state.Command{Verb: state.Pause, By: "op", Rollout: id}); err != nil {
		t.Fatal(err)
	}
	l.crashes(l.running(digest('a')))
	if r := l.s.Rollout(id); r.Phase != rollout.PhaseReverting && r.Phase != rollout.PhaseReverted {
		t.Errorf("all its hosts crash, and the rollout is %s, hold %q", r.Phase, r.Hold)
	}
}
