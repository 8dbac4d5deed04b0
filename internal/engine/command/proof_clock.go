package command

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
)

// proofClockEvery is how often the clocks are checked. Each check may look at every host.
const proofClockEvery = 5 * time.Minute

// tendProofs returns the record that stops and restarts the clocks of packages.provenFor, or an empty
// one. A clock runs only while a host that the rollout selects is online, because an update that
// takes all of staging down must not become proven by that.
func (x *Scheduler) tendProofs(s *state.State, v *inventory.Inventory, now time.Time) state.Record {
	if now.Sub(x.proofsTended) < proofClockEvery || now.Sub(v.ListensSince) < settle {
		return state.Record{}
	}
	for p := range s.ProofClocks() {
		if p.Pending != "" && x.defers() {
			return state.Record{}
		}
	}
	x.proofsTended = now
	rec := s.NextRecord(now)
	for p := range s.ProofClocks() {
		if p.Pending != "" {
			rec.Updates = append(rec.Updates, recount(s, v, p, now)...)
			continue
		}
		e := state.UpdateEvent{Kind: state.ProofStopped, Rollout: p.Rollout, Platform: p.Set.Platform}
		runs := hasWitness(s, v, p, now)
		if runs {
			e.Kind = state.ProofResumed
		}
		if runs != p.Stopped.IsZero() && !slices.Contains(rec.Updates, e) {
			rec.Updates = append(rec.Updates, e)
		}
	}
	if rec.Cut(); rec.Empty() {
		return state.Record{}
	}
	return rec
}

// recount returns the event that proves updates which late hosts have given a majority, if there are
// any. It waits while a later run of the policy is still testing them.
func recount(s *state.State, v *inventory.Inventory, p *state.ProvenSet, now time.Time) []state.UpdateEvent {
	for _, r := range s.Active() {
		if r.Continues(s.Rollout(p.Rollout)) && (Active(r) || r.Stopped()) {
			return nil
		}
	}
	if e := eligible.CountProof(s, v, p, now); len(e.Count.Majority) > 0 {
		return []state.UpdateEvent{e}
	}
	return nil
}

func hasWitness(s *state.State, v *inventory.Inventory, p *state.ProvenSet, now time.Time) bool {
	selector := s.Rollout(p.Rollout).Policy.Select
	for _, h := range v.ByID {
		if h.Offline(now) || !selector.Matches(h.Labels) {
			continue
		}
		// An agent has no list for a while after each start.
		if l := v.Updates.List(h.Report.Updates.Digest); l == nil && p.Stopped.IsZero() || l != nil && l.Platform.Same(p.Set.Platform) {
			return true
		}
	}
	return false
}
