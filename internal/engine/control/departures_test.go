package control

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func newEphemeralLab(t *testing.T, n int) *lab {
	l := newPackageLab(t, n)
	for _, id := range l.ids {
		l.v.Host(id).Ephemeral = true
	}
	return l
}

func (l *lab) soaking() (ids []fleet.HostID) {
	for _, id := range l.ids {
		if h := l.s.Host(id); h.Rollout != "" && l.s.Rollout(h.Rollout).HostPhase(h.Phase, h.Wave) == rollout.Soaking && !l.hosts[id].silent {
			ids = append(ids, id)
		}
	}
	return ids
}

func (l *lab) wantUndisturbed(id string) {
	l.t.Helper()
	if r := l.s.Rollout(id); r.Hold.Rule != "" || len(r.Crashed) > 0 {
		l.t.Fatalf("hold %q, crashes %v", r.Hold, r.Crashed)
	}
}

func TestDepartedCanaryIsReplaced(t *testing.T) {
	for name, removedAfter := range map[string]time.Duration{"still enrolled": 0, "removed early": 6 * time.Minute} {
		t.Run(name, func(t *testing.T) {
			l := newEphemeralLab(t, 6)
			id := l.start("good", "waves: [{size: 1, soak: 20m}, {size: 100%, soak: 20m}]")
			l.tick(time.Minute)
			canary := l.soaking()[0]
			l.hosts[canary].silent = true
			if l.tick(removedAfter); removedAfter > 0 {
				l.v.Depart(canary)
			}
			for len(l.soaking()) == 0 && l.now.Sub(l.s.Rollout(id).Started) < time.Hour {
				l.tick(time.Minute)
				l.wantUndisturbed(id)
			}
			if got := l.soaking(); len(got) != 1 || l.s.Host(got[0]).Wave != 0 {
				t.Fatalf("%v are soaking, want one new canary", got)
			}
			l.tick(time.Hour)
			l.wantPhase(id, rollout.PhaseComplete)
			l.checkReplay()
		})
	}
}

func TestDeparturesDoNotRestartASoak(t *testing.T) {
	l := newEphemeralLab(t, 6)
	id := l.start("good", "waves: [{size: 100%, soak: 2h}]")
	l.tick(30 * time.Minute)
	for _, host := range l.ids[:3] {
		l.hosts[host].silent = true
		l.tick(25 * time.Minute)
		l.wantUndisturbed(id)
		l.v.Depart(host)
	}
	l.tick(45 * time.Minute)
	l.wantPhase(id, rollout.PhaseComplete)
	l.checkReplay()
}

func TestCrashReportOfEphemeralHostCounts(t *testing.T) {
	l := newEphemeralLab(t, 6)
	id := l.start("good", "waves: [{size: 1, soak: 2h}, {size: 100%}]")
	l.tick(time.Minute)
	canary := l.soaking()[0]
	l.hosts[canary].silent = true
	l.tick(20 * time.Minute)
	l.hosts[canary].silent = false
	l.crash(canary, wire.Crash{ID: "c1", Kind: wire.CrashOops, Live: digest('a'), Text: "BUG"})
	l.tick(time.Minute)
	l.wantPhase(id, rollout.PhaseReverted)
}

func TestPowerOffDuringAPackageRollout(t *testing.T) {
	for going, held := range map[wire.Going]bool{wire.GoingOff: false, "": true} {
		l := newPackageLab(t, 10)
		id, err := l.do(state.Command{Verb: state.Start, By: "op", Policy: updateAll + "waves: [{size: 3, soak: 2h}, {size: 100%, soak: 10m}]"})
		if err != nil {
			t.Fatal(err)
		}
		l.tick(90 * time.Minute)
		g := l.hosts[l.soaking()[0]]
		g.report.Going = going
		l.tick(0)
		g.silent = true
		for range 6 {
			l.tick(time.Hour)
		}
		if r := l.s.Rollout(id); (r.Hold.Rule != "") != held || (r.Phase == rollout.PhaseComplete) == held {
			t.Errorf("going %q: the rollout is %s, hold %q", going, r.Phase, r.Hold)
		}
	}
}
