package control

import (
	"slices"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// newKernelLab returns four hosts that a rollout has booted into a new kernel.
func newKernelLab(t *testing.T) (l *lab, id string) {
	l = newRebootLab(t, 4)
	id = l.begin(toNewKernel + "unavailable: 4")
	l.tick(time.Hour)
	l.wantPhase(id, rollout.PhaseComplete)
	return l, id
}

func (l *lab) wantNewKernelOn(want ...fleet.HostID) {
	l.t.Helper()
	if got := l.onKernel("6.1.192-2"); !slices.Equal(got, want) {
		l.t.Errorf("%v run the new kernel, want %v", got, want)
	}
}

func (l *lab) faults(id fleet.HostID, name string) {
	l.crash(id, wire.Crash{ID: name, Kind: wire.CrashOops, Boot: l.hosts[id].report.Boot})
	l.beat(time.Second)
}

func TestSecondCrashRevertsOnlyItsHost(t *testing.T) {
	l, id := newKernelLab(t)
	l.faults("h1", "first")
	l.faults("h1", "of the same incident")
	l.tick(time.Hour)
	l.wantNewKernelOn("h1", "h2", "h3", "h4")

	l.faults("h1", "second")
	if r := l.s.Rollout(id); !r.Held() || !l.s.PermitsHost(id, "h1") {
		t.Errorf("the hold is %q, and h1 has a permit: %v", r.Hold, l.s.PermitsHost(id, "h1"))
	}
	l.tick(time.Hour)
	l.wantNewKernelOn("h2", "h3", "h4")
	if r := l.s.Rollout(id); !r.Held() || r.TakesBack() {
		t.Errorf("the hold is %q, and %v still undo", r.Hold, r.Undoing)
	}
	l.checkReplay()
}

func TestThirdUnexplainedBootRevertsOnlyItsHost(t *testing.T) {
	l, _ := newKernelLab(t)
	for range 2 {
		l.cycle("h1", true)
		l.tick(time.Hour)
	}
	l.wantNewKernelOn("h1", "h2", "h3", "h4")
	l.cycle("h1", true)
	l.tick(time.Hour)
	l.wantNewKernelOn("h2", "h3", "h4")
	l.checkReplay()
}

func TestUndoOfACrashLoopEndsWithItsHost(t *testing.T) {
	l, id := newKernelLab(t)
	l.faults("h1", "first")
	l.tick(time.Hour)
	l.now = l.now.Add(time.Second)
	l.crash("h1", wire.Crash{ID: "second", Kind: wire.CrashOops, Boot: l.hosts["h1"].report.Boot})
	for _, g := range l.hosts {
		l.v.Report(g.report, l.now)
	}
	l.commit(l.decide())
	if !l.s.Rollout(id).TakesBack() {
		t.Fatal("the crash has queued no undo")
	}
	l.hosts["h1"].silent = true
	l.v.Forget("h1")
	l.tick(time.Hour)
	if r := l.s.Rollout(id); r.TakesBack() {
		t.Errorf("%v still undo", r.Undoing)
	}
	l.checkReplay()
}
