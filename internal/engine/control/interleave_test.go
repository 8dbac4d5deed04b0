package control

import (
	"strconv"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
)

// Weekly updates take every host from the rollouts before them. These tests check what must survive that.

func (l *lab) update(version string) {
	l.t.Helper()
	l.pendingOn(l.ids, "nginx="+version)
	id := l.begin(updateAll)
	l.minutes(20)
	l.wantPhase(id, rollout.PhaseComplete)
	l.pendingOn(l.ids)
}

func TestOfflineHostKeepsWhatOlderRolloutsBrought(t *testing.T) {
	l := newPackageLab(t, 3)
	l.begin("name: f\ntarget: {live: good}")
	l.minutes(20)
	l.update("2")
	l.update("3")
	l.hosts["h2"].silent = true
	l.minutes(60)
	for _, short := range explain.Shortfalls(l.s, l.v, l.now) {
		t.Errorf("rollout %s is incomplete: %s", short.Rollout, short.Text)
	}
}

func TestRebootDeadlineSurvivesPackageUpdates(t *testing.T) {
	l := newPackageLab(t, 3)
	l.begin("name: f\ntarget: {live: good}\nunavailable: 1\ndebt: {reboot: within 90d}")
	for l.s.Rollout("r2") == nil {
		l.tick(time.Second)
	}
	l.mustDo(state.Pause, "r2")
	l.minutes(80)                               // the soak of its boot sample
	for version := 2; version < 12; version++ { // more than a host remembers
		l.update(strconv.Itoa(version))
		h := l.s.Decided("h1")
		if got, want := l.s.RebootDue(h), h.Debt.Since.Add(90*24*time.Hour); !got.Equal(want) {
			t.Fatalf("after version %d the reboot is due at %v, want %v", version, got, want)
		}
	}
}

func TestRebootByAnotherRolloutAndTheDebt(t *testing.T) {
	for debt, kernel := range map[string]int{"{reboot: within 90d}": 0, "{reboot: within 90d, kernel: 6.1.192-2}": 3} {
		l := newPackageLab(t, 3)
		l.begin("name: f\ntarget: {live: good}\nunavailable: 1\ndebt: " + debt)
		for l.s.Rollout("r2") == nil {
			l.tick(time.Second)
		}
		l.mustDo(state.Pause, "r2")
		l.minutes(20)
		id := l.begin("name: b\ntarget: {reboot: always}\nunavailable: 1")
		l.minutes(120)
		l.wantPhase(id, rollout.PhaseComplete)
		l.mustDo(state.Resume, "r2")
		l.minutes(8 * 60)
		if c := l.tally("r2"); len(c.Lacks) > 0 || len(l.onKernel("6.1.192-2")) != kernel {
			t.Errorf("%s: %s, with %v on the new kernel", debt, c.Text, l.onKernel("6.1.192-2"))
		}
	}
}
