package control

import (
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

// isolated plays the fleet for some minutes with DecideIsolated and returns the faults.
func (l *lab) isolated(minutes int) (faults []index.Fault) {
	for range minutes * 2 {
		l.now = l.now.Add(30 * time.Second)
		for _, id := range l.ids {
			l.obey(id, l.hosts[id])
			l.v.Report(l.hosts[id].report, l.now)
		}
		for {
			rec, found := DecideIsolated(l.s, l.v, l.now)
			faults = append(faults, found...)
			if rec.Empty() {
				break
			}
			if err := l.s.Apply(rec); err != nil {
				l.t.Fatal(err)
			}
		}
	}
	return faults
}

func panics(fn func()) (did bool) {
	defer func() { did = recover() != nil }()
	fn()
	return false
}

// brokenFleet starts two rollouts and damages the first so that deciding it panics.
func brokenFleet(t *testing.T, damage func(*rollout.Rollout)) (l *lab, broken, healthy string) {
	l = newLab(t, 8)
	l.v.Bundle(digest('c'), bundle.Manifest{Name: "other", Kernel: kernelA}, false)
	broken = l.start("good", "select: rack=r0\n"+canaryThenAll)
	healthy = l.start("other", "select: rack=r1\n"+canaryThenAll)
	l.isolated(2)
	if got := l.running(digest('a')); len(got) != 1 {
		t.Fatalf("canaries: %v", got)
	}
	damage(l.s.Rollout(broken))
	if !panics(func() { Decide(l.s, l.v, l.now) }) {
		t.Fatal("control: the damage does not make Decide panic")
	}
	return l, broken, healthy
}

func TestPanicHoldsOnlyItsRollout(t *testing.T) {
	for verb, want := range map[state.Verb]struct {
		phase   rollout.Phase
		patched int
	}{state.Abort: {rollout.PhaseAborted, 1}, state.Revert: {rollout.PhaseReverted, 0}} {
		t.Run(string(verb), func(t *testing.T) {
			l, broken, healthy := brokenFleet(t, func(r *rollout.Rollout) { r.Pardoned = 99 })
			faults := l.isolated(40)
			if len(faults) == 0 || len(faults) > 3*40 {
				t.Errorf("%d panics in 40 minutes, want a few a minute at most", len(faults))
			}
			if hold := l.s.Rollout(broken).Hold; hold.Rule != gate.RuleError || !strings.Contains(hold.Text, "out of range") {
				t.Errorf("hold: %+v", hold)
			}
			l.wantPhase(healthy, rollout.PhaseComplete)
			rec := l.s.NextRecord(l.now)
			rec.Command = &state.Command{Verb: verb, Rollout: broken, By: "op"}
			if err := l.s.Apply(rec); err != nil {
				t.Fatal(err)
			}
			l.isolated(3)
			l.wantPhase(broken, want.phase)
			if got := l.running(digest('a')); len(got) != want.patched {
				t.Errorf("patched hosts: %v, want %d", got, want.patched)
			}
		})
	}
}

func TestPanicInTheIndexHoldsOnlyItsRollout(t *testing.T) {
	l, broken, healthy := brokenFleet(t, func(r *rollout.Rollout) { r.Policy.Waves = nil })
	l.isolated(40)
	if hold := l.s.Rollout(broken).Hold; hold.Rule != gate.RuleError {
		t.Errorf("hold: %+v", hold)
	}
	l.wantPhase(healthy, rollout.PhaseComplete)
}

func TestPanicHoldLastsUntilResumed(t *testing.T) {
	l, broken, _ := brokenFleet(t, func(r *rollout.Rollout) { r.Pardoned = 99 })
	r := l.s.Rollout(broken)
	resume := func() {
		rec := l.s.NextRecord(l.now)
		rec.Command = &state.Command{Verb: state.Resume, Rollout: broken, By: "op"}
		if err := l.s.Apply(rec); err != nil {
			t.Fatal(err)
		}
	}
	l.isolated(1)
	resume()
	if l.isolated(30); r.Hold.Rule != gate.RuleError || len(l.running(digest('a'))) != 1 {
		t.Fatalf("resumed while the gate still panics: hold %+v, patched %v", r.Hold, l.running(digest('a')))
	}
	r.Pardoned = 0
	if l.isolated(30); r.Hold.Rule != gate.RuleError {
		t.Fatalf("the hold ended without an operator: %+v", r.Hold)
	}
	resume()
	l.isolated(30)
	l.wantPhase(broken, rollout.PhaseComplete)
}
