package control

import (
	"fmt"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// One host with bad memory and one ordinary panic of another are no evidence against
// a patch that the fleet has run for days.
func TestBadMemoryTakesNoFixOff(t *testing.T) {
	l := newLab(t, 30)
	id := l.start("good", "waves: [{size: 100%, soak: 10m}]")
	l.tick(10 * 24 * time.Hour)
	l.panics("h1", wire.Crash{Signature: "h1"})
	for n := range 10 {
		l.tick(25 * time.Hour)
		l.panics("h2", wire.Crash{Signature: fmt.Sprint("h2-", n)})
	}
	if r := l.s.Rollout(id); r.Phase != rollout.PhaseComplete {
		t.Errorf("rollout %s: %s", r.Phase, r.Reason)
	}
}

// A host whose reboot was called off is there, and not lost a second time by another.
func TestRebootsThatWereCalledOff(t *testing.T) {
	l := newLab(t, 10)
	id := l.start("good", canaryThenAll)
	l.tick(2 * time.Hour)
	for _, host := range []fleet.HostID{"h1", "h2"} {
		l.leave(host, wire.GoingReboot)
		l.tick(35 * time.Minute)
		if r := l.s.Rollout(id); r.Phase != rollout.PhaseComplete || r.Hold.Rule == "" {
			t.Fatalf("while %s is away: rollout %s, hold %q (%s)", host, r.Phase, r.Hold, r.Reason)
		}
		g := l.hosts[host]
		g.report.Going, g.silent = "", false
		g.report.Seq++
		l.tick(72 * time.Hour)
		if r := l.s.Rollout(id); r.Hold.Rule != "" {
			t.Errorf("%s is back, and it holds: %s", host, r.Hold)
		}
	}
}
