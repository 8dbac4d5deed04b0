package control

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/engine/tally"
)

const oneWave = "waves: [{size: 100%}]"

// finish starts a policy and waits until its rollout is complete.
func (l *lab) finish(policy string) string {
	l.t.Helper()
	id, err := l.do(state.Command{Verb: state.Start, By: "op", Policy: policy})
	if err != nil {
		l.t.Fatal(err)
	}
	l.tick(2 * time.Hour)
	l.wantPhase(id, rollout.PhaseComplete)
	return id
}

func (l *lab) mustDo(verb state.Verb, id string) {
	l.t.Helper()
	if _, err := l.do(state.Command{Verb: verb, By: "op", Rollout: id}); err != nil {
		l.t.Fatal(err)
	}
}

func (l *lab) wantRevertRefused(id, naming string) {
	l.t.Helper()
	_, err := l.do(state.Command{Verb: state.Revert, By: "op", Rollout: id})
	if refused, ok := errors.AsType[*command.RefusedError](err); !ok || !strings.Contains(refused.Reason, naming+" applied it") {
		l.t.Errorf("revert of %s: %v, want a refusal that names %s", id, err, naming)
	}
}

func TestRevertOfRepeatedStartIsRefused(t *testing.T) {
	for _, target := range []string{"live: good", "kernel: 6.1.0-56-amd64", "module: dm-acme-2, from: dm-acme-1"} {
		t.Run(target, func(t *testing.T) {
			l := newRebootLab(t, 4)
			policy := "name: p\ntarget: {" + target + "}\nunavailable: 100%\n" + oneWave
			first, again := l.finish(policy), l.finish(policy)
			l.wantRevertRefused(again, "rollout "+first)
			l.wantPhase(again, rollout.PhaseComplete)

			l.finish("name: p\ntarget: {restart: app.service}\nunavailable: 100%\nselect: rack=r0\n" + oneWave)
			if o := tally.OverlapOf(l.s, l.v.Inventory, l.s.Rollout(again)); o.Kept != 4 {
				t.Errorf("after a restart on one host: %+v, want 4 hosts kept", o)
			}
			l.mustDo(state.Revert, first)
			l.tick(2 * time.Hour)
			l.wantPhase(first, rollout.PhaseReverted)
			l.wantPhase(again, rollout.PhaseAborted)
			l.wantCode(again, "original-reverted")
			l.checkReplay()
		})
	}
}

func TestRevertNamesEveryRolloutThatApplied(t *testing.T) {
	l := newLab(t, 2)
	l.finish(policyFor("good", "select: rack=r0\n"+oneWave))
	l.mustDo(state.Abort, "r1")
	l.finish(policyFor("good", "select: rack=r1\n"+oneWave))
	l.wantRevertRefused(l.finish(policyFor("good", oneWave)), "rollouts r1, r2")
}

// Two rollouts that each patched some of the same selection must both be revertible, in either order.
func TestPartialOverlapRevertsItsOwnHosts(t *testing.T) {
	l := newLab(t, 4)
	first, second := l.finish(policyFor("good", "select: rack=r0\n"+oneWave)), l.finish(policyFor("good", oneWave))
	l.mustDo(state.Revert, second)
	l.tick(time.Minute)
	if got, r := l.running(digest('a')), l.s.Rollout(second); len(got) != 1 || !strings.Contains(r.Reason, "not reverted on 1 host (h1), where rollout "+first) {
		t.Errorf("%v run the patch, and the rollout is %s: %s", got, r.Phase, r.Reason)
	}
	l.mustDo(state.Revert, first)
	l.tick(time.Minute)
	if got, r := l.running(digest('a')), l.s.Rollout(first); len(got) != 0 || strings.Contains(r.Reason, "not reverted on") {
		t.Errorf("%v run the patch, and the rollout is %s: %s", got, r.Phase, r.Reason)
	}
}

// Refusing this revert would let the rollout go on to patch the other hosts.
func TestRevertStopsARolloutThatHasNotBegun(t *testing.T) {
	l := newLab(t, 4)
	l.finish(policyFor("good", "select: rack=r0\n"+oneWave))
	id := l.start("good", oneWave)
	l.mustDo(state.Revert, id)
	l.tick(time.Hour)
	if got := l.running(digest('a')); len(got) != 1 {
		t.Errorf("%v run the patch, want h1 alone", got)
	}
}

func TestRevertOfARestartIsNotAnOverlap(t *testing.T) {
	l := newRebootLab(t, 2)
	policy := "name: p\ntarget: {restart: app.service}\nunavailable: 100%\n" + oneWave
	first := l.finish(policy)
	l.finish(policy)
	l.mustDo(state.Revert, first)
}
