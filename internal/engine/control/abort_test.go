package control

import (
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
)

// Hosts that soaked in a rollout when that was aborted keep what they have, and
// are free for others at once.
func TestAbortFreesThoseThatSoak(t *testing.T) {
	l := newLab(t, 4)
	one := l.start("good", "waves: [{name: canary, size: 2, soak: 10m}, {size: 100%}]")
	l.tick(time.Minute)
	soaks := l.running(digest('a'))
	start := state.Command{Verb: state.Start, By: "op", Policy: policyFor("bad", "waves: [{size: 100%}]")}
	if _, err := l.do(start); err == nil || !strings.Contains(err.Error(), "4 of these hosts are already in rollout r1 (change \"live good\", running)") {
		t.Fatalf("a second patch for the same hosts: %v", err)
	}
	start.Supersede = []string{one}
	two, err := l.do(start)
	if err != nil {
		t.Fatal(err)
	}
	l.wantPhase(one, rollout.PhaseAborted)
	l.wantCode(one, rollout.CodeSuperseded)
	if why := l.s.Rollout(one).Reason; why != "superseded by rollout r2" {
		t.Errorf("the first was aborted: %s", why)
	}
	if e := explain.Explain(l.s, l.v, soaks[0], l.now); e.Rollout != two || e.Kind == eligible.KindBusy {
		t.Errorf("explained as %+v", e)
	}
	l.decide()
	for range 5 {
		l.tick(10 * time.Minute)
	}
	if got := l.running(digest('b')); len(got) != 4 {
		t.Errorf("%v run the second patch, want all", got)
	}
	l.wantPhase(two, rollout.PhaseComplete)
	l.checkReplay()
}

func TestAbortedSaysSo(t *testing.T) {
	l := newLab(t, 4)
	id := l.start("good", "waves: [{name: canary, size: 2, soak: 10m}, {size: 100%}]")
	l.tick(time.Minute)
	if _, err := l.do(state.Command{Verb: state.Abort, By: "op", Rollout: id, Reason: "not now"}); err != nil {
		t.Fatal(err)
	}
	e := explain.Explain(l.s, l.v, l.running(digest('a'))[0], l.now)
	if e.Phase != rollout.Done || e.Kind != eligible.KindOver || !strings.HasSuffix(e.Reason, "was aborted: by op: not now") {
		t.Errorf("explained as %+v", e)
	}
	if r := l.s.Rollout(id); r.Count(rollout.Done) != 1 || r.Count(rollout.Soaking) != 0 {
		t.Errorf("%d are done, %d soak", r.Count(rollout.Done), r.Count(rollout.Soaking))
	}
}

// Who is on the way when a rollout is aborted stays with it until it is through.
func TestAbortKeepsThoseUnderWay(t *testing.T) {
	l := newRebootLab(t, 6)
	one := l.begin(toNewKernel + "unavailable: 6\nwaves: [{name: c, size: 3, soak: 1h}, {size: 100%}]")
	for range 5 {
		l.tick(time.Minute)
	}
	acting := l.s.Rollout(one).ActingIn(0)
	if _, err := l.do(state.Command{Verb: state.Abort, By: "op", Rollout: one}); err != nil {
		t.Fatal(err)
	}
	two := l.begin("name: r\ntarget: {restart: app.service}\nunavailable: 6")
	l.beat(time.Second)
	if r := l.s.Rollout(one); acting != 3 || r.ActingIn(0) != 3 || l.s.Rollout(two).ActingIn(0) != 3 {
		t.Fatalf("%d were under way, now %d, and %d in the second rollout; want 3 each", acting, r.ActingIn(0), l.s.Rollout(two).ActingIn(0))
	}
	for range 40 {
		l.tick(time.Minute)
		l.decide()
	}
	l.wantPhase(two, rollout.PhaseComplete)
	if n := l.s.Rollout(two).Count(rollout.Done); n != 6 || len(l.onKernel("6.1.192-2")) != 3 {
		t.Errorf("%d were restarted, %v run the new kernel", n, l.onKernel("6.1.192-2"))
	}
	l.checkReplay()
}

// A restart is no version: what one rollout of it came to says nothing of the next.
func TestRestartIsNeverABadVersion(t *testing.T) {
	const restart = "name: r\ntarget: {restart: app.service}\nunavailable: 4\n"
	l := newRebootLab(t, 4)
	id := l.begin(restart)
	l.tick(time.Minute)
	if _, err := l.do(state.Command{Verb: state.Revert, By: "op", Rollout: id, Reason: "wrong day"}); err != nil {
		t.Fatal(err)
	}
	for range 20 {
		l.tick(time.Minute)
	}
	l.wantPhase(id, rollout.PhaseReverted)
	if len(l.s.BadTargets) > 0 {
		t.Errorf("remembered: %v", l.s.BadTargets)
	}
	l.s.BadTargets["restart app.service"] = state.Bad{Rollout: id, Reason: "said by an old snapshot"}
	again := l.begin(restart)
	for range 20 {
		l.tick(time.Minute)
	}
	l.wantPhase(again, rollout.PhaseComplete)
}

// What was aborted stays on hosts: a crash there keeps the target out until a
// person lets it back. That one counts no longer then; two later ones take the
// patch off.
func TestAbortedIsWatched(t *testing.T) {
	l := newLab(t, 4)
	id := l.start("good", "waves: [{size: 100%, soak: 1h}]")
	for range 20 {
		l.tick(time.Minute)
	}
	if _, err := l.do(state.Command{Verb: state.Abort, By: "op", Rollout: id}); err != nil {
		t.Fatal(err)
	}
	l.tick(time.Minute)
	l.oops("h1")
	l.tick(time.Minute)
	l.wantPhase(id, rollout.PhaseAborted)
	again := state.Command{Verb: state.Start, By: "op", Policy: policyFor("good", "waves: [{size: 100%}]")}
	_, err := l.do(again)
	if e, ok := err.(*command.RefusedError); !ok || !strings.Contains(e.Reason, "1 host crashed with it (h1) in rollout r1, which was aborted") || !strings.Contains(e.Hint, `afloat unblock "good"`) {
		t.Errorf("started again after a crash: %+v", err)
	}
	if _, err := l.do(state.Command{Verb: state.Allow, By: "op", Target: "good", Reason: "a bad disk"}); err != nil {
		t.Fatal(err)
	}
	if _, err := command.Do(l.s, l.v.Inventory, again, l.now); err != nil {
		t.Errorf("let back, and refused: %v", err)
	}
	l.oops("h2")
	l.tick(6 * time.Minute)
	l.wantPhase(id, rollout.PhaseAborted)
	l.oops("h3")
	for range 3 {
		l.tick(time.Minute)
	}
	l.wantPhase(id, rollout.PhaseReverted)
	if got := l.running(digest('a')); len(got) != 0 {
		t.Errorf("%v still run it", got)
	}
	l.checkReplay()
}
