package control

import (
	"slices"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func (l *scheduled) store(name, rest string) {
	l.t.Helper()
	change := state.PolicyChange{Name: name, Kind: state.PolicyApply, Text: "name: " + name + "\nunavailable: 100%\n" + rest}
	if _, err := l.do(state.Command{Verb: state.Policy, By: "op", Standing: &change}); err != nil {
		l.t.Fatal(err)
	}
}

// pass lets time go by with the scheduler at work, and fails if a policy gets stuck.
func (l *scheduled) pass(d time.Duration) {
	l.t.Helper()
	for end := l.now.Add(d); l.now.Before(end); l.beat(4 * time.Minute) {
		for rec := l.x.Next(l.s, l.v.Inventory, l.now); !rec.Empty(); rec = l.x.Next(l.s, l.v.Inventory, l.now) {
			if l.commit(rec); rec.Command.Standing.Kind == state.Stuck {
				l.t.Fatalf("at %s: %+v", l.now, rec.Command.Standing)
			}
		}
	}
}

func (l *scheduled) wantRuns(want ...string) {
	l.t.Helper()
	var got []string
	for _, r := range l.s.Rollouts() {
		got = append(got, r.Policy.Name)
	}
	if !slices.Equal(got, want) {
		l.t.Fatalf("at %s: runs of %v, want %v", l.now, got, want)
	}
}

func (l *scheduled) wantQueued(name string, code reason.Code) {
	l.t.Helper()
	if o := l.s.Standing[name].Outcome; !o.Queued || o.Code != code {
		l.t.Fatalf("at %s: policy %s has %+v, want it queued with %s", l.now, name, o, code)
	}
}

const slowReboot = "target: {reboot: always}\nwaves: [{size: 100%, soak: 5h}]\n"

// Policies do not wait for each other's runs, and one reboot serves them all.
func TestPoliciesRunSideBySide(t *testing.T) {
	l := &scheduled{lab: newRebootLab(t, 4)}
	for _, name := range []string{"a", "b", "c"} {
		l.store(name, slowReboot+"schedule: Sat 10:00")
	}
	l.pass(4 * time.Hour)
	l.restart(0)
	l.pass(25 * time.Hour)
	l.wantRuns("a", "b", "c")
	for _, r := range l.s.Rollouts() {
		l.wantPhase(r.ID, rollout.PhaseComplete)
	}
	for id, g := range l.hosts {
		if g.deed.boots != 1 {
			t.Errorf("%s has booted %d times", id, g.deed.boots)
		}
	}
	l.checkReplay()
}

func TestQueuedRunKeepsItsHours(t *testing.T) {
	l := &scheduled{lab: newNeedyLab(t)}
	l.store("a", "target: {reboot: always}\nwaves: [{size: 100%, soak: 30h}]\nschedule: Mon-Sun 10:00-11:00")
	l.pass(40 * time.Hour)
	l.wantQueued("a", reason.PreviousRunActive)
	l.wantRuns("a")
	l.pass(10 * time.Hour)
	l.wantRuns("a", "a")
}

func TestPackageRunsShareTheirCanary(t *testing.T) {
	l := &scheduled{lab: newPackageLab(t, 4)}
	const rest = "waves: [{size: 1, soak: 5h}, {size: 100%, soak: 1h}]\nschedule: Sat 10:00\n"
	l.store("a", "target: {packages: all}\n"+rest)
	l.store("b", "target: {packages: [nginx]}\n"+rest)
	l.pass(90 * time.Minute)
	l.wantRuns("a", "b")
	if a, b := l.s.Rollout("r1").Taken(0), l.s.Rollout("r2").Taken(0); a != 1 || b != 0 {
		t.Errorf("the runs have given an untested update to %d and %d hosts, want 1 and 0", a, b)
	}
}

func TestRunPicksVersionsAfterAFreeze(t *testing.T) {
	l := &scheduled{lab: newPackageLab(t, 2)}
	l.store("p", "target: {packages: all}\nschedule: Sat 10:00\nfreezes: [2026-11-21..2026-11-22]")
	l.pass(30 * time.Hour)
	l.wantQueued("p", reason.OutsideWindow)
	l.pendingOn(l.ids, "nginx=3")
	l.pass(10 * time.Hour)
	l.wantRuns("p")
	if got := l.s.Rollout("r1").Sets[0].Packages[0].Version; got != "3" {
		t.Errorf("the run has version %s, want 3", got)
	}
}

func TestPolicyWithOfflineHostsRunsAtItsNextTime(t *testing.T) {
	l := &scheduled{lab: newPackageLab(t, 2)}
	l.store("p", "target: {packages: all}\nschedule: Mon-Sun 10:00")
	for _, offline := range []bool{true, false} {
		for _, g := range l.hosts {
			g.silent = offline
		}
		if offline {
			l.run(5*time.Hour, 0, state.Stuck, reason.TargetUnavailable)
		}
	}
	l.run(24*time.Hour, 1, state.Started, "")
}

func TestHeldRunIsReplacedOnceItsCauseHasGone(t *testing.T) {
	for name, c := range map[string]struct {
		then     func(*scheduled, *guest)
		replaced bool
	}{
		"still dead": {func(*scheduled, *guest) {}, false},
		"revoked":    {func(l *scheduled, g *guest) { l.v.Forget(g.report.Host) }, true},
		"revoked after a crash report": {func(l *scheduled, g *guest) {
			g.silent = false
			l.crash(g.report.Host, wire.Crash{ID: "c1", Kind: wire.CrashPanic, Text: "panic"})
			l.tick(0)
			g.silent = true
			l.v.Forget(g.report.Host)
		}, false},
		"newer versions": {func(l *scheduled, _ *guest) { l.pendingOn(l.ids, "nginx=3") }, true},
	} {
		t.Run(name, func(t *testing.T) {
			l := &scheduled{lab: newPackageLab(t, 12)}
			l.store("p", "target: {packages: all}\nwaves: [{size: 3, soak: 5h}, {size: 100%, soak: 1h}]\nschedule: Mon-Sun 10:00")
			l.pass(3 * time.Hour)
			dead := l.hosts[l.soaking()[0]]
			dead.silent = true
			l.pass(10 * time.Hour)
			if r := l.s.Rollout("r1"); r.Hold.Rule == "" {
				t.Fatalf("the rollout is %s, and not held", r.Phase)
			}
			c.then(l, dead)
			l.pass(12*time.Hour + 30*time.Minute)
			if r := l.s.Rollout("r1"); (r.Phase == rollout.PhaseAborted && l.s.Begun == 2) != c.replaced {
				t.Errorf("r1 is %s (%s), %d rollouts, outcome %+v", r.Phase, r.Hold, l.s.Begun, l.s.Standing["p"].Outcome)
			}
		})
	}
}

func TestContinuousPolicySaysWhyItInstallsNothing(t *testing.T) {
	l := &scheduled{lab: newPackageLab(t, 2)}
	l.store("p", "target: {packages: all}\npackages: {minAge: 2h}\nwaves: [{size: 100%, soak: 10m}]\nschedule: continuous")
	l.run(10*time.Minute, 0, state.Idle, reason.PackageTooNew)
	p, err := command.ParseStored(l.s.Standing["p"].Text)
	if warnings := command.StoredWarnings(l.s, l.v.Inventory, p, l.now); err != nil || len(warnings) != 1 {
		t.Errorf("warnings %q, %v", warnings, err)
	}
	l.run(2*time.Hour, 1, state.Started, "")
	l.mustDo(state.Revert, "r1")
	l.pendingOn(l.ids, "nginx=2")
	l.run(30*time.Minute, 1, state.Idle, reason.PackageBlocked)
}
