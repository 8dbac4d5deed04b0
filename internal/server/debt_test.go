package server

import (
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// TestLateDebtIsSaid: a host whose agent cannot boot it will miss the deadline,
// and the ledger, the host and the rollout say why.
func TestLateDebtIsSaid(t *testing.T) {
	s := start(t, t.TempDir(), nil)
	g, _ := s.readyForRollout(t)
	if _, err := s.Command(t.Context(), operator, state.Command{Verb: state.Start, Policy: onePolicy + "unavailable: 1\ndebt: {reboot: within 30d}\n"}); err != nil {
		t.Fatal(err)
	}
	var d wire.Desired
	if st, _, err := s.Rollout(t.Context(), "r1"); err != nil || !strings.Contains(st.ETA, " UTC") {
		t.Errorf("the eta is %q (%v)", st.ETA, err)
	}
	polltest.Until(t, "a live patch order", func() bool { d, _ = g.orders(t); return d.Live != "" })
	g.say(t, func(r *wire.Report) {
		r.Phase, r.Generation = wire.PhaseApplied, d.Generation
		r.Live = []wire.LivePatch{{Name: "afloat_test", Enabled: true, Bundle: d.Live}}
	})
	const want = "1 host must be rebooted manually: the host's agent cannot reboot the host"
	polltest.Until(t, "the server to reconcile", func() bool { // the rollout that pays it off begins a little later
		v, err := s.Debts(t.Context())
		return err == nil && len(v) == 1 && strings.Contains(v[0].Outlook, want)
	})
	v, err := s.Debts(t.Context())
	if err != nil || len(v) != 1 || v[0].Host != string(g.id) || !v[0].Late || !strings.Contains(v[0].Outlook, want) {
		t.Errorf("the ledger says %+v, want %q (%v)", v, want, err)
	}
	e, err := s.Explain(t.Context(), string(g.id))
	says := func(r string) bool {
		return strings.HasPrefix(r, "the host has needed a reboot (reboot debt) since ") && strings.Contains(r, want)
	}
	if err != nil || !slices.ContainsFunc(e.Reasons, says) {
		t.Errorf("the host says %q, want %q (%v)", e.Reasons, want, err)
	}
	if st, _, err := s.Rollout(t.Context(), "r1"); err != nil || !strings.Contains(st.Debt, want) {
		t.Errorf("the rollout says %q, want %q (%v)", st.Debt, want, err)
	}
}
