package control

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/tally"
)

func TestEndTimesOfACompleteRolloutStay(t *testing.T) {
	l := newLab(t, 3)
	id := l.start("good", "waves: [{select: rack=r0, soak: 10m}, {size: 100%}]")
	l.hosts["h1"].asleep = true
	l.tick(time.Minute)
	l.hosts["h1"].asleep = false
	if st, _ := explain.StatusOf(l.s, l.v, id, l.now); !st.Finished.IsZero() {
		t.Errorf("a running rollout finished at %s", st.Finished)
	}
	l.tick(5 * time.Hour)
	l.wantPhase(id, rollout.PhaseComplete)
	r := l.s.Rollout(id)
	end := r.Waves[len(r.Waves)-1].Closed
	first, admitted := tally.Positions(l.s, r)("h1")
	if !admitted || first.Started.Before(r.Started) || !first.Finished.After(first.Started) || first.Finished.After(end) {
		t.Fatalf("h1 in a rollout from %s to %s: %+v", r.Started, end, first)
	}

	l.join("late", nil)
	l.tick(time.Hour)
	if late, _ := tally.Positions(l.s, r)("late"); !late.Finished.After(end) {
		t.Errorf("the late host: %+v", late)
	}
	l.finish(policyFor("bad", oneWave))
	if again, _ := tally.Positions(l.s, r)("h1"); again.Phase != rollout.Done || !again.Started.Equal(first.Started) || !again.Finished.Equal(first.Finished) {
		t.Errorf("after another rollout took h1: got %+v, want %+v", again, first)
	}
	if got := explain.Final(l.s, id).Finished; !got.Equal(end) {
		t.Errorf("archived as finished at %s, want %s", got, end)
	}
}
