package control

import (
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// The lab's hosts report the same needs after a reboot, as a host does whose boot scripts replace a library.
func TestContinuousPolicyDoesNotRebootInALoop(t *testing.T) {
	l := newScheduled(t, "target: {reboot: needed}\nschedule: continuous")
	l.run(2*time.Hour, 1, state.Stuck, reason.RunHadNoEffect)
	if boots := l.hosts["h3"].deed.boots; boots != 1 {
		t.Errorf("h3 was rebooted %d times", boots)
	}
	l.hosts["h4"].report.Pending.Reboot = []string{"libc6"}
	l.run(2*time.Minute, 2, state.Started, "")
}

func TestOperatorCannotApproveTheRunThatTheyRequested(t *testing.T) {
	l := &scheduled{lab: newNeedyLab(t)}
	l.x.Alone = policy.Amount{N: 1}
	as := func(who string, c state.Command) error {
		c.By, c.Person = who, who
		_, err := l.do(c)
		return err
	}
	text := "name: p\ntarget: {reboot: always}\nunavailable: 100%\nschedule: Sun 09:00"
	if err := as("ann", state.Command{Verb: state.Policy, Standing: &state.PolicyChange{Name: "p", Kind: state.PolicyApply, Text: text}}); err != nil {
		t.Fatal(err)
	}
	if err := as("bob", state.Command{Verb: state.Policy, Standing: &state.PolicyChange{Name: "p", Kind: state.PolicyRun}}); err != nil {
		t.Fatal(err)
	}
	l.run(5*time.Minute, 1, state.Started, "")
	if as("bob", state.Command{Verb: state.Resume, Rollout: "r1"}) == nil {
		t.Error("bob requested a run and approved it alone")
	}
	if err := as("ann", state.Command{Verb: state.Abort, Rollout: "r1"}); err != nil {
		t.Fatal(err)
	}
	if l.run(25*time.Hour, 2, state.Started, ""); l.s.Rollout("r2").Person != "ann" {
		t.Errorf("the scheduled run is by %s", l.s.Rollout("r2").By)
	}
}

// A host that has booted no longer matches the selector, but is still out of service.
func TestBudgetCountsHostsWhoseFactsChanged(t *testing.T) {
	l := newNeedyLab(t)
	for _, g := range l.hosts {
		g.report.Pending, g.deed.sick = wire.Pending{Reboot: []string{"libc6"}}, true
	}
	l.tick(0)
	if _, err := l.do(state.Command{Verb: state.Start, By: "op", Policy: "name: n\ntarget: {reboot: needed}\nselect: host.reboot-needed=true\nunavailable: 1\nwaves: [{size: 100%, failures: 100%}]"}); err != nil {
		t.Fatal(err)
	}
	for range 60 {
		l.beat(time.Minute)
		out := 0
		for _, g := range l.hosts {
			if g.deed.boots > 0 {
				g.report.Pending = wire.Pending{}
			}
			if g.report.Out {
				out++
			}
		}
		if out > 1 {
			t.Fatalf("%d hosts are out of service (limit: 1)", out)
		}
	}
}

func TestSoakOutlastsAChangeOfFacts(t *testing.T) {
	l := newNeedyLab(t)
	for _, g := range l.hosts {
		g.report.Pending = wire.Pending{Reboot: []string{"libc6"}}
	}
	l.tick(0)
	id, err := l.do(state.Command{Verb: state.Start, By: "op", Policy: "name: n\ntarget: {reboot: needed}\nselect: host.reboot-needed=true\nunavailable: 100%\nwaves: [{size: 1, soak: 1h}, {size: 50%, soak: 1h}, {size: 100%}]"})
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []int{1, 2, 4} {
		booted := 0
		for range 55 {
			l.beat(time.Minute)
			booted = 0
			for _, g := range l.hosts {
				if g.deed.boots > 0 {
					g.report.Pending = wire.Pending{}
					booted++
				}
			}
		}
		if booted != want {
			t.Fatalf("%d hosts have rebooted, want %d", booted, want)
		}
	}
	l.tick(time.Hour)
	l.wantPhase(id, rollout.PhaseComplete)
}

// The newest installed kernel is usually the boot loader's default.
func TestRebootAvoidsARevertedKernel(t *testing.T) {
	l := newNeedyLab(t)
	id, _ := l.startTarget("target: {kernel: installed}")
	l.tick(time.Hour)
	if _, err := l.do(state.Command{Verb: state.Revert, By: "op", Rollout: id}); err != nil {
		t.Fatal(err)
	}
	l.tick(time.Hour)
	l.hosts["h2"].report.Pending = wire.Pending{Kernel: installedKernel, Reboot: []string{"linux-image-" + installedKernel}}
	l.tick(0)
	if _, err := l.startTarget("target: {reboot: needed}"); err != nil {
		t.Fatal(err)
	}
	if got := l.orders(); strings.Contains(got, "h2") {
		t.Errorf("orders %q: h2 would boot the reverted kernel", got)
	}
}

func TestOfflineHostDoesNotPostponeARunForever(t *testing.T) {
	l := newScheduled(t, "target: {restart: needed}\nschedule: Sat 10:00")
	l.hosts["h3"].report.Pending = l.hosts["h2"].report.Pending
	l.tick(0)
	l.hosts["h3"].silent = true
	for range 20 { // each gap makes the server wait for reports again, as an overload does
		l.beat(policy.DefaultSilent + time.Minute)
		if rec := l.x.Next(l.s, l.v.Inventory, l.now); !rec.Empty() {
			l.commit(rec)
		}
	}
	l.run(0, 1, state.Started, "")
}

// Only hosts with package updates enabled refresh their lists, so the others report versions that have left the archive.
func TestHostsThatCannotUpdateDoNotChooseTheVersion(t *testing.T) {
	l := newNeedyLab(t)
	for i, version := range []string{"3", "2", "2", "2"} {
		r := &l.hosts[l.ids[i]].report
		if i > 0 {
			r.Abilities = nil
		}
		list := &packages.List{Platform: r.Facts.Platform(), Format: packages.Deb,
			Updates: []packages.Update{{Package: packages.Package{Name: "nginx", Arch: "amd64", Version: version}, Installed: "1"}}}
		r.Updates = wire.Updates{Digest: list.Digest(), List: list}
		l.v.Report(*r, l.now)
	}
	id, err := l.startTarget("target: {packages: all}")
	if err != nil {
		t.Fatal(err)
	}
	l.turn()
	if got := l.s.PackageSet(l.ids[0]); got == nil || len(got.Packages) != 1 || got.Packages[0].Version != "3" {
		t.Errorf("rollout %s orders %+v on the only host that can update", id, got)
	}
}

// An expired archive key must not look like a fleet that is up to date.
func TestOutdatedListsMakeThePolicyStuck(t *testing.T) {
	l := newScheduled(t, "target: {packages: security}\nschedule: Sat 09:01")
	for _, g := range l.hosts {
		list := &packages.List{Platform: g.report.Facts.Platform(), Format: packages.Deb}
		g.report.Updates = wire.Updates{Digest: list.Digest(), List: list, Error: "cannot refresh the package lists: EXPKEYSIG"}
	}
	l.run(70*time.Minute, 0, state.Stuck, reason.HostsNotReady)
	if why := l.s.Standing["p"].Outcome.Reason; !strings.Contains(why, "EXPKEYSIG") {
		t.Errorf("the reason is %q", why)
	}
}
