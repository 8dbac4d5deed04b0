package server

import (
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/view"
)

func TestPanicInQueryFailsOnlyThatQuery(t *testing.T) {
	s := start(t, t.TempDir(), nil)
	_, err := loop.Look(t.Context(), s.Reader, func(*loop.Fleet) (int, error) { panic("boom") })
	if err == nil || !strings.Contains(err.Error(), "internal error: boom") {
		t.Errorf("err = %v", err)
	}
	_, err = s.Rollouts(t.Context())
	check(t, err)
}

func TestPanicInDecisionHoldsTheRollout(t *testing.T) {
	t.Parallel()
	s := start(t, t.TempDir(), nil)
	g := s.readyToPatch(t)
	id, err := s.Command(t.Context(), operator, state.Command{Verb: state.Start, Policy: onePolicy})
	check(t, err)
	var d wire.Desired
	polltest.Until(t, "a live patch order", func() bool { d, _ = g.orders(t); return d.Live != "" })
	check(t, tell(t.Context(), s.Server, func(o *owner) { o.state.Rollout(id).Pardoned = 99 }))

	polltest.Until(t, "the server to reconcile", func() bool {
		all, err := s.Rollouts(t.Context())
		check(t, err)
		return strings.Contains(all[0].Hold, "internal error")
	})
	if st, _, err := s.Rollout(t.Context(), id); err != nil || !strings.Contains(st.Hold, "out of range") {
		t.Errorf("status: %+v, %v", st, err)
	}
	if _, permit := g.orders(t); permit != nil {
		t.Errorf("the held rollout has permit %+v", permit)
	}
	s.trail(t, "rollout.held", func(r audit.Record) bool { return strings.Contains(r.Reason, "internal error") })

	_, err = s.Command(t.Context(), operator, state.Command{Verb: state.Revert, Rollout: id, Reason: "test"})
	check(t, err)
	polltest.Until(t, "the server to reconcile", func() bool { now, _ := g.orders(t); d = now; return now.Live == "" })
	g.say(t, func(r *wire.Report) { r.Generation, r.Phase = d.Generation, wire.PhaseIdle })
	polltest.Until(t, "the server to reconcile", func() bool {
		st, _, err := s.Rollout(t.Context(), id)
		check(t, err)
		return st.Phase == rollout.PhaseReverted
	})
	_, err = s.StopAll(t.Context(), operator, "test")
	check(t, err)
	if s.Stopped() == nil {
		t.Error("stop --all had no effect")
	}
}

// An abort's answer includes the rollout's details, so a panic there made the abort look failed.
func TestPanicInDetailsLeavesAStatus(t *testing.T) {
	s := start(t, t.TempDir(), nil)
	s.readyToPatch(t)
	id, err := s.Command(t.Context(), operator, state.Command{Verb: state.Start, Policy: onePolicy})
	check(t, err)
	_, err = s.Command(t.Context(), operator, state.Command{Verb: state.Abort, Rollout: id})
	check(t, err)
	check(t, tell(t.Context(), s.Server, func(o *owner) {
		o.state.Rollout(id).Scope.Others = []rollout.Member{{Host: "gone", Phase: rollout.Failed, Wave: 99}}
	}))
	st, _, err := s.Rollout(t.Context(), id)
	if err != nil || st.Phase != rollout.PhaseAborted || !strings.Contains(st.Fault, "out of range") {
		t.Errorf("status: %+v, %v", st, err)
	}
	if _, err := s.RolloutPage(t.Context(), id, view.RolloutQuery{}); err != nil {
		t.Errorf("the rollout's page, which has the revert button, fails: %v", err)
	}
}
