package control

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Reports are stored later than decisions, so a new leader may have none of a host that is in a rollout.
func TestNewLeaderAwaitsAnUnstoredReport(t *testing.T) {
	for name, returns := range map[string]bool{"host reports": true, "host stays offline": false} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t, 5)
			id := l.start("good", canaryThenAll)
			l.tick(9 * time.Minute)
			canary := l.running(digest('a'))[0]
			l.hosts[canary].silent = true
			l.v.Host(canary).Report = wire.Report{}
			l.restart()

			l.tick(4 * time.Minute)
			if hold, patched := l.s.Rollout(id).Hold, l.running(digest('a')); hold.Rule != "" || len(patched) != 1 {
				t.Fatalf("before timeouts.silent: hold %q, patched %v; want no hold and only the canary", hold, patched)
			}
			if returns {
				l.hosts[canary].silent = false
				l.v.Report(l.hosts[canary].report, l.now)
				l.tick(time.Hour)
				l.wantPhase(id, rollout.PhaseComplete)
				return
			}
			l.tick(2 * time.Minute)
			if hold := l.s.Rollout(id).Hold; hold.Rule != gate.RuleSilent {
				t.Errorf("after timeouts.silent: hold %q, want one for the offline canary", hold)
			}
		})
	}
}
