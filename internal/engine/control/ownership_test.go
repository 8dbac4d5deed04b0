package control

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// A new kernel reaches 4 of 12 hosts, and the next wave waits for its window. Then 3 of the 4 oops.
func TestOwnershipKernelCrashes(t *testing.T) {
	for _, between := range []string{"nothing", "restart", "packages"} {
		t.Run(between, func(t *testing.T) {
			l := newPackageLab(t, 12)
			if between != "packages" {
				l = newRebootLab(t, 12)
			}
			kernel := l.begin(toNewKernel + "unavailable: 6\nwaves: [{size: 4, soak: 10m}, {size: 100%, windows: [\"Sat 14:00-18:00\"]}]")
			l.minutes(40)
			first := l.onKernel("6.1.192-2")
			other := ""
			switch between {
			case "restart":
				other = l.begin("name: r\ntarget: {restart: app.service}\nunavailable: 6")
			case "packages":
				l.pendingOn(l.ids, "nginx=2")
				other = l.begin(updateAll)
			}
			l.minutes(60)
			for _, h := range first[:3] {
				l.crash(h, wire.Crash{ID: "oops", Kind: wire.CrashOops, Signature: "sig"})
			}
			l.tick(time.Second)
			l.minutes(6 * 60)
			k := l.s.Rollout(kernel)
			t.Logf("first wave %d; kernel rollout: %s, hold %q, %d crashes counted; %d of 12 hosts run the new kernel", len(first), k.Phase, k.Hold.Rule, len(k.Crashed), len(l.onKernel("6.1.192-2")))
			if o := l.s.Rollout(other); o != nil {
				t.Logf("%s rollout: %s, %d crashes counted; nginx blocked: %v; %s", between, o.Phase, len(o.Crashed), l.s.UpdateBlocked("nginx=2"), o.Reason)
			}
			if k.Phase != rollout.PhaseReverted || len(l.onKernel("6.1.192-2")) > 0 {
				t.Error("the kernel was not reverted")
			}
			l.checkReplay()
		})
	}
}

func TestOwnershipKernelRevert(t *testing.T) {
	l := newRebootLab(t, 4)
	kernel := l.begin(toNewKernel + "unavailable: 2")
	l.minutes(40)
	l.begin("name: r\ntarget: {restart: app.service}\nunavailable: 2")
	l.minutes(40)
	l.mustDo(state.Revert, kernel)
	l.minutes(60)
	if left := l.onKernel("6.1.192-2"); len(left) > 0 {
		t.Errorf("%v keep the reverted kernel", left)
	}
	l.checkReplay()
}

// A host that a pause has caught between its admission and its action must not stay leased and drained.
func TestPauseRecallsOrdersThatHaveNotBegun(t *testing.T) {
	l := newRebootLab(t, 2)
	g := l.hosts["h1"]
	g.silent = true
	id := l.begin(toNewKernel + "unavailable: 2\nwaves: [{size: 100%}]")
	l.turn()
	l.mustDo(state.Pause, id)
	for range 16 {
		g.report.Seq, g.report.Generation, g.report.Phase = g.report.Seq+1, l.s.Desired("h1").Generation, wire.PhaseDraining
		l.v.Report(g.report, l.now)
		l.beat(time.Minute)
	}
	if d := l.s.Desired("h1"); d.Nonce != "" {
		t.Fatalf("the host still has its order: %+v", d)
	}
	g.silent = false
	l.minutes(5)
	if h := l.s.Decided("h1"); h.Phase != rollout.Waiting || l.s.LeaseOf(h, l.now).Holder != nil {
		t.Fatalf("the host is %s", h.Phase)
	}
	l.mustDo(state.Resume, id)
	l.minutes(60)
	if on := l.onKernel("6.1.192-2"); len(on) != 2 {
		t.Errorf("after the resume, only %v run the kernel", on)
	}
	l.checkReplay()
}

// An update that cannot be resolved says nothing about the host, so other policies still take it.
func TestUnresolvedUpdateStopsNoOtherPolicy(t *testing.T) {
	l := newPackageLab(t, 1)
	l.pendingOn(l.ids, "app=2", "tool=2")
	l.hosts["h1"].silent = true
	for _, name := range []string{"app", "tool"} {
		id := l.begin("name: " + name + "\ntarget: {packages: [" + name + "]}\nunavailable: 1\n" + oneWave)
		l.turn()
		if got := l.s.Decided("h1").In(id).Phase; got != rollout.Admitted {
			t.Fatalf("the host is %q in the rollout of %s", got, name)
		}
		left := packages.LeftOut{Packages: []packages.Package{{Name: name, Arch: "all", Version: "2"}}, Code: reason.PackageUnresolved}
		l.endOrder("h1", wire.PhaseRefused, "needs lib 2", &wire.UpdateResult{LeftOut: []packages.LeftOut{left}})
	}
	if h := l.s.Decided("h1"); h.Phase != rollout.Waiting {
		t.Errorf("the rollouts take turns to fail: the host is %s in %s", h.Phase, h.Rollout)
	}
}

func TestPausedUpdateIsNoDependencyOfAnotherPolicy(t *testing.T) {
	for _, paused := range []bool{false, true} {
		l := newPackageLab(t, 1)
		l.pendingOn(l.ids, "app=2", "tool=2")
		l.hosts["h1"].silent = true
		app := l.begin("name: app\ntarget: {packages: [app]}\nunavailable: 1\nwindows: [Mon 01:00-05:00]")
		if paused {
			l.mustDo(state.Pause, app)
		}
		l.begin("name: tool\ntarget: {packages: [tool]}\nunavailable: 1")
		l.turn()
		if got := l.s.PackageSet("h1").Dependencies; (len(got) == 0) != paused {
			t.Errorf("paused: %v, and the order may install %v", paused, got)
		}
	}
}
