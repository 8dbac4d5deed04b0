package control

import (
	"fmt"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// A fleet that was scaled to zero for days, its first rollout retired, gets the fix again when
// machines come: the last rollout that selects them stands, though it had nothing to do itself.
func TestMachinesAfterAnEmptyFleet(t *testing.T) {
	l := newLab(t, 12)
	l.v.Archive()
	l.start("good", canaryThenAll)
	l.tick(time.Hour)
	l.start("good", canaryThenAll)
	l.tick(time.Hour)
	for _, id := range l.ids {
		l.v.Forget(id)
		l.hosts[id].silent = true
	}
	l.ids = nil
	for range 72 {
		l.tick(time.Hour)
	}
	for i := range 5 {
		l.join(fleet.HostID(fmt.Sprint("n", i)), fleet.Labels{"env": "prod"})
	}
	l.tick(24 * time.Hour)
	if n := len(l.running(digest('a'))); n != 5 {
		t.Errorf("%d of 5 new machines have the fix after a day: %s", n, explain.Explain(l.s, l.v, "n1", l.now).Reason)
	}
}

// A machine that joins late with a kernel that no host had before is the canary of its bundle.
func TestKernelThatComesAfterTheWaves(t *testing.T) {
	l := newLab(t, 12)
	l.v.Bundle(digest('c'), bundle.Manifest{Name: "good", Kernel: kernelB}, false)
	l.start("good", canaryThenAll)
	l.tick(time.Hour)
	l.join("new", fleet.Labels{"env": "prod"}).report.Kernel = kernelB
	l.tick(24 * time.Hour)
	if n := len(l.running(digest('c'))); n != 1 {
		t.Errorf("the new machine has no fix after a day: %s", explain.Explain(l.s, l.v, "new", l.now).Reason)
	}
}

// A set that is built anew for the same kernel reaches new machines, by a canary.
func TestFixBuiltAnew(t *testing.T) {
	l := newLab(t, 12)
	l.start("good", canaryThenAll)
	l.tick(time.Hour)
	l.v.Bundle(digest('c'), bundle.Manifest{Name: "good", Kernel: kernelA, Created: l.now}, false)
	l.join("new", fleet.Labels{"env": "prod"})
	l.tick(24 * time.Hour)
	if len(l.hosts["new"].report.Live) == 0 {
		t.Errorf("the new machine has no fix after a day: %s", explain.Explain(l.s, l.v, "new", l.now).Reason)
	}
}

// Two live patches in a row, both with a debt: their reboots do not take hosts from each other.
func TestTwoDebtsRebootOnce(t *testing.T) {
	l := newDebtLab(t)
	l.begin("name: f\ntarget: {live: good}\nwaves: [{size: 100%}]\nunavailable: 1\ndebt: {reboot: within 30d}\n")
	l.minutes(30)
	l.begin("name: g\ntarget: {live: bad}\nwaves: [{size: 100%}]\nunavailable: 1\ndebt: {reboot: within 30d}\n") // bad is only its name
	for range 3 * 24 * 12 {
		l.beat(5 * time.Minute)
	}
	for id, g := range l.hosts {
		if g.deed.boots > 3 {
			t.Errorf("%s was rebooted %d times in three days", id, g.deed.boots)
		}
	}
}

// An autoscaling group exchanges its healthy canary in the soak: the successor takes its place.
func TestExchangedCanary(t *testing.T) {
	l := newLab(t, 20)
	l.v.Enrol("h1", "h1", fleet.Labels{"tier": "rc"}, fleet.ModeAct)
	l.start("good", "waves: [{name: canary, select: tier=rc, soak: 2h}, {size: 100%, soak: 1h}]")
	l.tick(time.Hour)
	l.v.Forget("h1")
	l.hosts["h1"].silent = true
	l.ids = l.ids[1:]
	l.join("h1b", fleet.Labels{"tier": "rc"})
	l.tick(7 * 24 * time.Hour)
	if n := len(l.running(digest('a'))); n == 0 {
		t.Errorf("a week later nobody has the fix. h1b: %s", explain.Explain(l.s, l.v, "h1b", l.now).Reason)
	}
}

// The same in the last wave: the rollout ends.
func TestExchangedLastHost(t *testing.T) {
	l := newLab(t, 5)
	id := l.start("good", "waves: [{size: 4, soak: 1h}, {size: 100%, soak: 1h}]")
	l.tick(90 * time.Minute)
	for _, h := range l.ids {
		if x := l.s.Host(h); x.Wave == 1 && x.Phase == rollout.Soaking {
			l.v.Forget(h)
			l.hosts[h].silent = true
		}
	}
	l.tick(48 * time.Hour)
	l.wantPhase(id, rollout.PhaseComplete)
}

// One patch asks for prompt reboots, and every host has booted. Later patches ask for none.
func TestLaterPatchesRebootNobody(t *testing.T) {
	l := newDebtLab(t)
	boots := func() (n int) {
		for _, g := range l.hosts {
			n += g.deed.boots
		}
		return n
	}
	days := func(n int) {
		for range n * 24 * 6 {
			l.beat(10 * time.Minute)
		}
	}
	l.begin("name: f\ntarget: {live: good}\nwaves: [{size: 100%}]\nunavailable: 1\nreboot: promptly\n")
	days(4)
	if boots() != 12 {
		t.Fatalf("%d boots of 12", boots())
	}
	for _, set := range []string{"bad", "good", "bad"} { // only names
		before := boots()
		l.start(set, "waves: [{size: 100%, soak: 10m}]")
		days(2)
		if n := boots() - before; n > 0 {
			t.Errorf("another patch, which owes no reboot: %d reboots of 12 hosts in two days", n)
		}
	}
}

// A machine that joins after five fixes, each of which holds those before it, loads the last.
func TestNewMachineGetsTheNewestFixOnly(t *testing.T) {
	l := newLab(t, 3)
	for _, set := range []string{"good", "bad", "good", "bad"} { // only names
		l.start(set, "waves: [{size: 100%, soak: 1m}]")
		l.tick(time.Hour)
	}
	l.join("new", fleet.Labels{"env": "prod"})
	l.tick(time.Hour)
	if g := l.s.Desired("new").Generation; len(l.hosts["new"].report.Live) != 1 || g > 2 {
		t.Errorf("it runs %v after %d orders", l.hosts["new"].report.Live, g)
	}
}
