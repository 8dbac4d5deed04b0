package server

import (
	"testing"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// A host keeps its last order after the rollout is over, so a downgraded agent would get it again.
func TestDowngradedAgentIsNotSentAKindItCannotRead(t *testing.T) {
	s := start(t, t.TempDir(), nil)
	g := s.readyToPatch(t)
	var d wire.Desired
	agent := func(kind wire.Action) func(*wire.Report) {
		return func(r *wire.Report) {
			r.Kinds, r.Abilities = []wire.Action{kind}, []wire.Action{kind}
			if d.Nonce != "" {
				r.Phase, r.Generation, r.Nonce = wire.PhaseApplied, d.Generation, d.Nonce
			}
		}
	}
	g.say(t, agent(wire.ActionRestart))
	policy := "name: r\ntarget: {restart: app.service}\nwaves: [{size: 100%, soak: 0}]\n"
	if _, err := s.Command(t.Context(), operator, state.Command{Verb: state.Start, Policy: policy}); err != nil {
		t.Fatal(err)
	}
	polltest.Until(t, "the server to reconcile", func() bool { d, _ = g.orders(t); return d.Action == wire.ActionRestart })
	g.say(t, agent(wire.ActionRestart))
	polltest.Until(t, "the server to reconcile", func() bool { st, _, err := s.Rollout(t.Context(), "r1"); return err == nil && st.Tally.Have == 1 })

	g.say(t, agent(wire.ActionReboot))
	if got, _ := g.orders(t); got.Action != wire.ActionLive || got.Restart != "" || got.Mode != fleet.ModeObserve {
		t.Errorf("the downgraded agent got %+v", got)
	}
	g.say(t, agent(wire.ActionRestart))
	if got, _ := g.orders(t); got.Nonce != d.Nonce || got.Generation != d.Generation || got.Mode != fleet.ModeAct {
		t.Errorf("after the upgrade it got %+v, want %+v", got, d)
	}
}
