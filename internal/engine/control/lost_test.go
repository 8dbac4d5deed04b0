package control

import (
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/engine/tally"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// newReverted is a fleet that has the good patch, and had another one that was reverted.
func newReverted(t *testing.T) *lab {
	t.Helper()
	l := newLab(t, 3)
	l.start("good", "waves: [{name: canary, size: 1}, {name: rest, size: 100%}]")
	l.tick(time.Hour)
	id := l.start("bad", "waves: [{size: 100%}]")
	l.tick(time.Minute)
	if _, err := l.do(state.Command{Verb: state.Revert, By: "op", Rollout: id}); err != nil {
		t.Fatal(err)
	}
	l.tick(time.Minute)
	l.wantPhase(id, rollout.PhaseReverted)
	if got := l.running(digest('a')); len(got) != 3 {
		t.Fatalf("%v run the good patch again", got)
	}
	return l
}

// lose takes the live patch off a host, as its agent does that gave it up.
func (l *lab) lose(id fleet.HostID, phase wire.Phase, reason string) {
	r := &l.hosts[id].report
	r.Seq++
	r.Boot += "+"
	r.Live, r.Phase, r.Reason = nil, phase, reason
}

// tally returns who has the target now.
func (l *lab) tally(id string) tally.Tally {
	st, _ := explain.StatusOf(l.s, l.v, id, l.now)
	if st.Coverage != nil {
		return *st.Coverage
	}
	return st.Tally
}

// TestLostPatchIsGivenAgain: a host went back to what a complete rollout brought,
// and lost that. It is that rollout's to give it again, once.
func TestLostPatchIsGivenAgain(t *testing.T) {
	l := newReverted(t)
	l.lose("h1", wire.PhaseFailed, "went down twice")
	l.hosts["h1"].asleep = true
	l.beat(time.Second)
	if c := l.tally("r1"); c.Text != "2 of 3 patched; h1: admitted" || c.Underway != 1 {
		t.Errorf("on its way: %+v", c)
	}
	l.hosts["h1"].asleep = false
	l.tick(time.Minute)
	if got := l.running(digest('a')); len(got) != 3 || !l.tally("r1").All() {
		t.Errorf("%v run it: %+v", got, l.tally("r1"))
	}
	if n := l.s.Rollout("r1").Count(rollout.Done); n != 3 {
		t.Errorf("r1 counts %d hosts of 3", n)
	}
	l.lose("h1", wire.PhaseFailed, "went down twice")
	l.tick(time.Hour)
	if c := l.tally("r1"); c.Text != "2 of 3 patched; h1: failed: went down twice" || len(explain.Shortfalls(l.s, l.v, l.now)) != 1 {
		t.Errorf("lost again: %+v", c)
	}
	l.checkReplay()
}

// TestLostPatchIsCounted: where nobody gives it again by itself, a complete rollout
// names the host, and a new one takes it.
func TestLostPatchIsCounted(t *testing.T) {
	for name, lose := range map[string]func(l *lab){
		"lost the patch after a crash: three panics": func(l *lab) {
			l.crash("h1", wire.Crash{ID: "p", Kind: wire.CrashPanic, Live: digest('a')})
			l.lose("h1", wire.PhaseFailed, "three panics:\nKernel panic")
		},
		"the live patch was unloaded on the host": func(l *lab) { l.lose("h1", wire.PhaseReverted, "") },
	} {
		t.Run(name, func(t *testing.T) {
			l := newReverted(t)
			lose(l)
			l.tick(time.Hour)
			if c := l.tally("r1"); c.Text != "2 of 3 patched; h1: "+name || c.Underway != 0 || len(explain.Shortfalls(l.s, l.v, l.now)) != 1 {
				t.Errorf("tally %+v", c)
			}
			if e := explain.Explain(l.s, l.v, "h1", l.now); e.Rollout != "r1" || e.Reason != name {
				t.Errorf("explained as %+v", e)
			}
			id := l.start("good", "waves: [{size: 100%}]")
			l.beat(time.Second)
			if got := l.running(digest('a')); len(got) != 3 {
				t.Errorf("after %s %v run it", id, got)
			}
			l.tick(time.Minute)
			l.wantPhase(id, rollout.PhaseComplete)
			l.checkReplay()
		})
	}
}

// TestTallyOfABoot: a host that has booted has no live patch until it is on again.
func TestTallyOfABoot(t *testing.T) {
	l := newLab(t, 3)
	id := l.start("good", "waves: [{size: 100%}]")
	l.tick(time.Minute)
	l.lose("h1", wire.PhaseWaiting, "it is loaded once more in a while")
	l.tick(time.Minute)
	if c := l.tally(id); c.Have != 2 || c.Underway != 1 || !strings.Contains(c.Text, "h1: the live patch is not loaded: it is loaded once more") {
		t.Errorf("tally %+v", c)
	}
}

// TestRevertTakesOffWhatItBrought: a second rollout of the same patch brought it to
// one host more. What the first one brought is not its to take off.
func TestRevertTakesOffWhatItBrought(t *testing.T) {
	l := newLab(t, 3)
	l.start("good", "select: rack!=r2\nwaves: [{size: 100%}]")
	l.tick(time.Minute)
	again := l.start("good", "waves: [{size: 100%}]")
	l.tick(time.Minute)
	if got := l.running(digest('a')); len(got) != 3 {
		t.Fatalf("%v run it", got)
	}
	if _, err := l.do(state.Command{Verb: state.Revert, By: "op", Rollout: again}); err != nil {
		t.Fatal(err)
	}
	l.tick(time.Minute)
	l.wantPhase(again, rollout.PhaseReverted)
	if got := l.running(digest('a')); len(got) != 2 {
		t.Errorf("%v run it, want those that had it before", got)
	}
	l.checkReplay()
}
