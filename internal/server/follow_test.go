package server

import (
	"testing"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/enrol"
)

// TestFollowSendsChanges: who watches a rollout gets the hosts that changed, not
// all of them each time.
func TestFollowSendsChanges(t *testing.T) {
	s := start(t, t.TempDir(), nil)
	g, _ := s.readyForRollout(t)
	s.join(t, enrol.TokenOptions{Mode: fleet.ModeAct}).say(t, func(r *wire.Report) { r.Stopped = true })
	id, err := s.Command(t.Context(), operator, state.Command{Verb: state.Start, Policy: onePolicy})
	if err != nil {
		t.Fatal(err)
	}
	var d wire.Desired
	polltest.Until(t, "a live patch order", func() bool { d, _ = g.orders(t); return d.Live != "" })
	var cursor uint64
	news := func() (ids []fleet.HostID) {
		t.Helper()
		_, members, next, err := s.Follow(t.Context(), id, cursor)
		if err != nil {
			t.Fatal(err)
		}
		cursor = next
		for _, m := range members {
			ids = append(ids, fleet.HostID(m.ID))
		}
		return ids
	}
	if all := news(); len(all) != 2 {
		t.Errorf("first %v, want both hosts", all)
	}
	if none := news(); len(none) != 0 {
		t.Errorf("nothing happened, and %v changed", none)
	}
	g.say(t, func(r *wire.Report) { r.Generation, r.Phase = d.Generation, wire.PhaseApplying })
	polltest.Until(t, "the server to reconcile", func() bool {
		got := news()
		if len(got) > 1 || len(got) == 1 && got[0] != g.id {
			t.Fatalf("%v changed, want %s", got, g.id)
		}
		return len(got) == 1
	})
	cursor = 0
	if all := news(); len(all) != 2 {
		t.Errorf("who asks anew gets %v, want both hosts", all)
	}
}
