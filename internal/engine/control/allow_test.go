package control

import (
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/nearest"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// A revert, also an operator's own, keeps the name out until a person lets it back.
func TestAllowLetsARevertedBundleBack(t *testing.T) {
	l := newLab(t, 2)
	id := l.start("good", "waves: [{size: 100%}]")
	l.tick(time.Minute)
	if _, err := l.do(state.Command{Verb: state.Allow, By: "op", Target: "good"}); err == nil || !strings.Contains(err.Error(), "cannot unblock: nothing named good is blocked") {
		t.Errorf("allowed what was never reverted: %v", err)
	}
	if _, err := l.do(state.Command{Verb: state.Revert, By: "op", Rollout: id, Reason: "wrong day"}); err != nil {
		t.Fatal(err)
	}
	if _, err := l.do(state.Command{Verb: state.Allow, By: "op", Target: "good"}); err == nil || !strings.Contains(err.Error(), "is still reverting good") {
		t.Errorf("allowed while it comes off: %v", err)
	}
	l.tick(time.Minute)
	again := state.Command{Verb: state.Start, By: "op", Policy: policyFor("good", "waves: [{size: 100%}]")}
	_, err := l.do(again)
	if e, ok := err.(*command.RefusedError); !ok || !strings.Contains(e.Hint, `afloat unblock "good" --reason`) {
		t.Errorf("the refusal does not say what to do: %+v", err)
	}
	if _, err := l.do(state.Command{Verb: state.Allow, By: "op", Target: "good", Reason: "the right day"}); err != nil {
		t.Fatal(err)
	}
	if _, err := l.do(again); err != nil {
		t.Fatal(err)
	}
	l.tick(time.Minute)
	if got := l.running(digest('a')); len(got) != 2 {
		t.Errorf("%v run it, want both", got)
	}
	l.checkReplay()
}

func TestAllowLetsARevertedKernelBack(t *testing.T) {
	l := newRebootLab(t, 2)
	id := l.begin(toNewKernel + "unavailable: 2")
	l.tick(time.Second)
	if _, err := l.do(state.Command{Verb: state.Revert, By: "op", Rollout: id}); err != nil {
		t.Fatal(err)
	}
	for range 60 {
		l.tick(time.Minute)
	}
	l.wantPhase(id, rollout.PhaseReverted)
	if _, err := l.do(state.Command{Verb: state.Allow, By: "op", Target: "6.1.192-2"}); err != nil {
		t.Fatal(err)
	}
	l.begin(toNewKernel + "unavailable: 2")
	l.checkReplay()
}

func TestDidYouMean(t *testing.T) {
	known := []string{"web1", "web2", "db-master", "r1", "r10", "2026-11-ext4"}
	for word, want := range map[string]string{
		"wbe1": "web1", "db-mastr": "db-master", "r2": "r1", "2026-11-ext": "2026-11-ext4", "nothing-like-it": "", "": "",
		strings.Repeat("x", 1<<20): "",
	} {
		got := nearest.DidYouMean(word, known)
		if want != "" {
			want = "did you mean " + want + "?"
		}
		if got != want {
			t.Errorf("for %.20q: %q, want %q", word, got, want)
		}
	}
	sel, err := fleet.ParseSelector("env=prdo,rack")
	if err != nil {
		t.Fatal(err)
	}
	reason, hint := command.Nobody(sel, []fleet.Labels{{"env": "prod", "rack": "r1"}, {"env": "test"}})
	if reason != "no host matches env=prdo" || hint != "did you mean prod?" {
		t.Errorf("%s; %s", reason, hint)
	}
}
