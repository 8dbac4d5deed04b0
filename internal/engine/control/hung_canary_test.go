package control

import (
	"fmt"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/fleet"
)

// The live patch hangs each host at once, without a sign; the autoscaler revokes what is dead
// for five minutes and starts another machine.
func TestNoCanaryAfterTheHungOne(t *testing.T) {
	l := newLab(t, 20)
	l.start("good", "waves: [{name: canary, size: 1, soak: 2h}, {size: 100%, soak: 1h}]")
	dead := 0
	for i := range 24 * 12 {
		l.beat(5 * time.Minute)
		for _, id := range l.running(digest('a')) {
			switch g := l.hosts[id]; {
			case !g.silent:
				g.silent = true
				dead++
			case l.v.Host(id) != nil:
				l.v.Forget(id)
				l.join(fleet.HostID(fmt.Sprint("n", i)), fleet.Labels{"env": "prod"})
			}
		}
	}
	if dead > 5 {
		t.Errorf("%d canaries died in a day, one after the other; r1 is %s, hold %q", dead, l.s.Rollout("r1").Phase, l.s.Rollout("r1").Hold)
	}
}
