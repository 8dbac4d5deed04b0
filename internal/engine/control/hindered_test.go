package control

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// One host that does not go back keeps neither the revert open nor the fix from the others.
func TestRevertEndsWithoutTheHindered(t *testing.T) {
	for name, hinder := range map[string]func(g *guest){
		"observes":        func(g *guest) { g.report.Mode = fleet.ModeObserve },
		"has a stop file": func(g *guest) { g.report.Stopped, g.asleep = true, true },
		"does nothing":    func(g *guest) { g.asleep = true },
	} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t, 4)
			id := l.start("good", "waves: [{size: 100%, soak: 1h}]")
			l.tick(2 * time.Hour)
			h2 := l.hosts["h2"]
			hinder(h2)
			if _, err := l.do(state.Command{Verb: state.Revert, By: "op", Rollout: id}); err != nil {
				t.Fatal(err)
			}
			l.tick(2 * time.Hour)
			l.wantPhase(id, rollout.PhaseReverted)
			if d := l.s.Desired("h2"); d.Live != "" {
				t.Errorf("h2 is told to run %s", d.Live)
			}
			if _, err := l.do(state.Command{Verb: state.Allow, By: "op", Target: "good", Reason: "false alarm"}); err != nil {
				t.Error(err)
			}
			h2.report.Mode, h2.report.Stopped, h2.asleep = fleet.ModeAct, false, false
			l.tick(time.Minute)
			if has := l.running(digest('a')); len(has) > 0 {
				t.Errorf("%v run it once nothing hinders them", has)
			}
		})
	}
}

// Reboots that a person takes back say nothing of the live patch whose debt they pay.
func TestPersonRevertsReboots(t *testing.T) {
	l := newDebtLab(t)
	l.begin(owing + "debt: {reboot: within 30d}")
	l.minutes(3)
	if _, err := l.do(state.Command{Verb: state.Revert, By: "op", Rollout: "r2", Reason: "not tonight"}); err != nil {
		t.Fatal(err)
	}
	l.minutes(30)
	l.wantPhase("r1", rollout.PhaseComplete)
	if n := len(l.running(digest('a'))); n != len(l.ids) || len(l.s.BadBundles) > 0 {
		t.Errorf("%d of %d hosts have the fix, kept out: %+v", n, len(l.ids), l.s.BadBundles)
	}
}

// Hosts that die at their boot with the patch speak against it also when its rollout was aborted.
func TestAbortedRolloutHearsOfItsBoots(t *testing.T) {
	l := newDebtLab(t)
	l.begin(owing + "debt: {reboot: within 30d}")
	l.minutes(3)
	if _, err := l.do(state.Command{Verb: state.Abort, By: "op", Rollout: "r1"}); err != nil {
		t.Fatal(err)
	}
	for _, g := range l.hosts {
		g.deed.lost = true
	}
	l.minutes(180)
	for _, id := range l.running(digest('a')) {
		if !l.hosts[id].deed.down {
			t.Errorf("%s still has what it will not survive a boot with", id)
		}
	}
}

// The next fix may take hosts that owe a boot for an earlier one: they owe it still.
func TestNextPatchLeavesReboots(t *testing.T) {
	l := newDebtLab(t)
	l.begin("name: f\ntarget: {live: good}\nwaves: [{size: 100%}]\nunavailable: 1\nreboot: promptly\n")
	for l.s.Rollout("r2") == nil {
		l.tick(time.Minute)
	}
	next := l.start("bad", "waves: [{size: 100%, soak: 10m}]") // bad is only its name
	l.tick(3 * 24 * time.Hour)
	l.wantPhase(next, rollout.PhaseComplete)
	for id, g := range l.hosts {
		if g.deed.boots == 0 {
			t.Errorf("%s had to boot within three days, and has not", id)
		}
	}
}
