package control

import (
	"testing"
	"time"
)

// A canary that never begins holds nothing if its wave may leave stragglers behind.
func TestNobodyWaitsForAStuckCanary(t *testing.T) {
	l := newPackageLab(t, 1)
	l.hosts["h1"].asleep = true
	id := l.begin(updateAll + "waves: [{size: 100%, stragglers: 1}]")
	r := l.s.Rollout(id)
	l.tick(time.Minute)
	if len(r.Canaries) != 1 {
		t.Fatalf("the canaries are %+v, want h1", r.Canaries)
	}
	l.tick(r.Policy.Timeouts.Stuck + time.Minute)
	if r.Hold.Rule != "" || len(r.Canaries) > 0 {
		t.Errorf("the hold is %q and the canaries are %+v, want none of either", r.Hold, r.Canaries)
	}
	l.checkReplay()
}
