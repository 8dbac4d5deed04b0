package control

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// While everything is stopped hosts are told to observe. When that is lifted
// they keep their places in their waves until they have heard of it: a canary is
// not the whole rollout because the others still observe.
func TestWavesOutliveTheStopOfEverything(t *testing.T) {
	l := newLab(t, 4)
	id := l.start("good", "waves: [{size: 1, soak: 10m}, {size: 2, soak: 10m}, {size: 100%, soak: 10m}]")
	l.tick(time.Minute)
	if got := l.running(digest('a')); len(got) != 1 {
		t.Fatalf("%v run it, want the canary", got)
	}
	l.v.Brake(true, time.Time{})
	for _, g := range l.hosts {
		g.report.Mode = fleet.ModeObserve
		l.v.Report(g.report, l.now)
	}
	l.now = l.now.Add(time.Hour) // nothing is decided meanwhile
	l.v.Brake(false, l.now)
	l.beat(time.Second)
	l.wantPhase(id, rollout.PhaseRunning)
	for _, g := range l.hosts {
		g.report.Mode = fleet.ModeAct
	}
	l.tick(9 * time.Minute)
	if got := l.running(digest('a')); len(got) != 3 {
		t.Errorf("%v run it, want the first two waves", got)
	}
	l.checkReplay()
}

// A host that was told to start and then to stand still is not stuck.
func TestStandingStillIsNotStuck(t *testing.T) {
	l := newLab(t, 2)
	for _, g := range l.hosts {
		g.asleep = true
	}
	id := l.start("good", "waves: [{size: 100%}]")
	l.tick(time.Second)
	l.now = l.now.Add(24 * time.Hour)
	l.v.Brake(false, l.now)
	l.v.Listen(l.now)
	l.beat(time.Second)
	if r := l.s.Rollout(id); r.Hold.Rule != "" {
		t.Errorf("it holds: %s", r.Hold)
	}
}
