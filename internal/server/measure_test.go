package server

import (
	"testing"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestRelabelledHostWithThePatchIsStillMeasured(t *testing.T) {
	s := start(t, t.TempDir(), nil)
	g := s.readyToPatch(t)
	label := func(o *owner, tier string) {
		for _, h := range o.hosts.All() {
			reg := h.Registration()
			reg.Labels = fleet.Labels{"tier": tier}
			o.hosts.Set(reg)
		}
	}
	check(t, tell(t.Context(), s.Server, func(o *owner) { label(o, "web") }))
	id, err := s.Command(t.Context(), operator, state.Command{Verb: state.Start, Policy: "name: p\ntarget: {live: p}\nselect: tier=web\nwaves: [{size: 100%, soak: 10m}]\n"})
	check(t, err)
	var d wire.Desired
	polltest.Until(t, "a live patch order", func() bool { d, _ = g.orders(t); return d.Live != "" })
	g.say(t, func(r *wire.Report) {
		r.Phase, r.Generation = wire.PhaseApplied, d.Generation
		r.Live = []wire.LivePatch{{Name: "afloat_test", Enabled: true, Bundle: d.Live}}
	})
	polltest.Until(t, "the server to reconcile", func() bool {
		st, _, err := s.Rollout(t.Context(), id)
		return err == nil && st.Exposed == 1 && st.Tally.Have == 1
	})
	check(t, tell(t.Context(), s.Server, func(o *owner) {
		o.state.Rollout(id).Policy.Gate.Metrics = []policy.Metric{{Query: "up"}}
		label(o, "broken")
	}))
	all, err := s.NextMeasurement(t.Context())
	if err != nil || len(all.Rollouts) != 1 || len(all.Rollouts[0].Hosts) != 1 {
		t.Errorf("measured %+v, %v", all, err)
	}
}
