package control

import (
	"testing"
	"time"
)

// TestHungCanaryOfAShortSoak: the live patch hangs its first host a few seconds after it came on.
// That host does not count as silent before the soak is over; nobody else gets the patch all the same.
func TestHungCanaryOfAShortSoak(t *testing.T) {
	for _, hangs := range []bool{true, false} {
		l := newLab(t, 3)
		id := l.start("good", "waves: [{name: canary, size: 1, soak: 1m}, {size: 100%, soak: 1m}]")
		for range 60 {
			l.beat(10 * time.Second)
			if on := l.running(digest('a')); hangs && len(on) == 1 {
				l.hosts[on[0]].silent = true
			}
		}
		r := l.s.Rollout(id)
		if on := len(l.running(digest('a'))); hangs && (on != 1 || r.Hold.Rule == "") || !hangs && on != 3 {
			t.Errorf("hangs: %v; %d hosts have the patch, and the rollout is %s, hold %q", hangs, on, r.Phase, r.Hold)
		}
	}
}
