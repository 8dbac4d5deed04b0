package control

import (
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/tally"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// A rollout whose waves are over is not done as long as somebody lacks what it
// brings: it says who and why, and takes them as soon as they can.
func TestTallyNamesWhoWasLeftOut(t *testing.T) {
	l := newLab(t, 3)
	l.hosts["h3"].report.Kernel = kernelB
	l.join("h4", fleet.Labels{"env": "prod"}).report.Mode = fleet.ModeObserve
	id := l.start("good", "waves: [{size: 100%}]")
	l.tick(time.Minute)
	l.wantPhase(id, rollout.PhaseComplete)
	tally := func() tally.Tally { return l.tally(id) }
	want := "2 of 4 patched; h4: in observe mode; h3: no bundle for 6.1.0-55-cloud-amd64"
	if c := tally(); c.Text != want || c.All() || c.Underway != 0 {
		t.Errorf("tally %+v, want %q", c, want)
	}
	if r := l.s.Rollout(id); r.Reason != "all waves finished: "+want {
		t.Errorf("on the record it ended as %q", r.Reason)
	}
	if short := explain.Shortfalls(l.s, l.v, l.now); len(short) != 1 || short[0].Of-short[0].Have != 2 {
		t.Errorf("shortfalls %+v", short)
	}
	l.hosts["h3"].report.Kernel, l.hosts["h4"].report.Mode = kernelA, fleet.ModeAct
	l.tick(time.Minute)
	if c := tally(); !c.All() || c.Text != "4 of 4 patched" || len(explain.Shortfalls(l.s, l.v, l.now)) != 0 {
		t.Errorf("once they could: %+v", c)
	}
}

func TestTallyCountsFailedHosts(t *testing.T) {
	l := newLab(t, 3)
	l.hosts["h2"].fails = true
	id := l.start("good", "waves: [{size: 100%, failures: 1}]")
	l.tick(time.Minute)
	l.wantPhase(id, rollout.PhaseComplete)
	st, _ := explain.StatusOf(l.s, l.v, id, l.now)
	if want := "2 of 3 patched; h2: failed: transition stalled"; st.Reason != want {
		t.Errorf("it says %q, want %q", st.Reason, want)
	}
	// The next patch takes the hosts over, and with them the count.
	l.hosts["h2"].fails = false
	l.start("bad", "waves: [{size: 100%}]")
	l.tick(time.Minute)
	if short := explain.Shortfalls(l.s, l.v, l.now); len(short) != 0 {
		t.Errorf("shortfalls %+v", short)
	}
}

// TestTallyOfRestarts: what was restarted stays so, whoever takes the hosts next.
func TestTallyOfRestarts(t *testing.T) {
	l := newRebootLab(t, 3)
	for _, unit := range []string{"app", "web"} {
		id := l.begin("name: " + unit + "\ntarget: {restart: " + unit + ".service}\nunavailable: 3\nwaves: [{size: 100%, soak: 1s}]")
		for range 30 {
			l.tick(time.Minute)
		}
		l.wantPhase(id, rollout.PhaseComplete)
	}
	if short := explain.Shortfalls(l.s, l.v, l.now); len(short) != 0 {
		t.Errorf("shortfalls %+v", short)
	}
}

// TestTallyOfTheSilent: decide compares with a turn that remembers nothing.
func TestTallyOfTheSilent(t *testing.T) {
	l := newLab(t, 6)
	l.hosts["h2"].report.Kernel = kernelB
	l.start("good", "waves: [{size: 100%, soak: 20m}]")
	l.tick(time.Minute)
	l.hosts["h2"].silent = true
	l.v.Listen(l.now) // until it is silent nobody knows
	l.tick(time.Hour)
	r := l.s.Rollout("r1")
	if !strings.Contains(r.Reason, "h2: offline") {
		t.Errorf("it ended with %q", r.Reason)
	}
}
