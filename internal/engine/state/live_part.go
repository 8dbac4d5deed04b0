package state

import (
	"cmp"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// CarriedPatch is a live patch that counts in the exposure of its rollout while another one has the lease.
type CarriedPatch struct {
	Rollout string    `json:"rollout"`
	Applied time.Time `json:"applied"`
}

// carry keeps a host in the exposure of its live patch's rollout when another rollout admits it.
func (s *State) carry(h *Host, by *rollout.Rollout) {
	r := s.rollouts[h.Rollout]
	if r != by && h.runsPatchOf(r) {
		h.Kept = &CarriedPatch{r.ID, h.Applied}
	}
}

// runsPatchOf reports whether the host has loaded the live patch of r, which gave its last order. r may be nil.
func (h *Host) runsPatchOf(r *rollout.Rollout) bool {
	return r != nil && h.Phase.Exposed() && slices.Contains(r.Bundles, h.Live)
}

// dropCarriedPatch takes a host out of the exposure of the rollout whose live patch it carried, unless it still
// runs that patch. A host that has returned to an earlier patch counts for it again, from when it first got it.
func (s *State) dropCarriedPatch(h *Host, still bool, version int) {
	has := func(k *CarriedPatch) bool { return still && slices.Contains(s.rollouts[k.Rollout].Bundles, h.Live) }
	if h.Kept != nil && !has(h.Kept) {
		if version > 0 {
			s.rollouts[h.Kept.Rollout].Exposure.Remove(1, h.Kept.Applied)
			if !s.leadsBack(h, h.Before) || s.leadsBack(h, h.Kept) {
				h.Before = h.Kept
			}
		}
		h.Kept = nil
	}
	returnedToEarlier := h.Before != nil && h.Before.Rollout != h.Rollout && has(h.Before)
	if h.Kept == nil && returnedToEarlier {
		s.rollouts[h.Before.Rollout].Exposure.Return(1, h.Before.Applied)
		h.Kept, h.Before = h.Before, nil
	}
}

// leadsBack says that a host goes back to what it had from there.
func (s *State) leadsBack(h *Host, k *CarriedPatch) bool {
	return k != nil && slices.Contains(s.rollouts[k.Rollout].Bundles, h.Prev)
}

// PatchedBy is the rollout that gave the host a live patch: of several the one that
// took the host last, and rather one of which something still follows. Of a host
// that no rollout has it is the one whose live patch it is.
func (s *State) PatchedBy(h *Host, live bundle.Digest) (by *rollout.Rollout) {
	if live == "" {
		return nil
	}
	var ids []string
	if h.Adopted() && h.Live == live {
		ids = slices.Clone(s.RolloutIDs)
	}
	if h.Kept != nil {
		ids = append(ids, h.Kept.Rollout)
	}
	for _, a := range h.Admissions() {
		ids = append(ids, a.Rollout)
	}
	for _, id := range slices.Backward(ids) {
		r := s.rollouts[id]
		if r == nil || !slices.Contains(r.Bundles, live) {
			continue
		}
		if !r.Phase.Over() {
			return r
		}
		if by == nil {
			by = r
		}
	}
	return by
}

// LostPatch says how a host came to its end without the live patch that it is told to
// run, "" if it runs that or is on its way there.
func (h *Host) LostPatch(r wire.Report) string {
	if h.Live == "" || r.Generation < h.Generation || gate.Runs(&r, h.Live) {
		return ""
	}
	switch r.Phase {
	case wire.PhaseFailed, wire.PhaseRefused:
		return Clip(cmp.Or(FirstLine(r.Reason), "the agent gave no reason"), MaxClaim)
	case wire.PhaseIdle, wire.PhaseReverted:
		return "the live patch was unloaded on the host"
	}
	return ""
}

// Brought reports whether r may unload the host's live patch: r has loaded it, or no rollout that is in force has.
func (s *State) Brought(r *rollout.Rollout, h *Host) bool {
	by := s.PatchedBy(h, h.Live)
	return by == nil || by == r || by.Phase.Ending()
}

// onTrial reports whether the host's last order gave it a live patch in a wave that has not ended.
func (s *State) onTrial(h *Host) bool {
	r := s.rollouts[h.Rollout]
	return h.runsPatchOf(r) && !r.Over(h.Wave)
}

// noteUnloaded counts a host as reverted in the reverting rollout whose live patch it is told to unload.
// That order needs no lease.
func (s *State) noteUnloaded(h *Host, rec Record) {
	owner := s.liveOwner(h).Rollout
	r, i := s.rollouts[owner], h.earlier(owner)
	ownerReverts := r != nil && r.Phase == rollout.PhaseReverting
	if rec.Version < partsVersion || !ownerReverts || i < 0 {
		return
	}
	h.Earlier = slices.Clone(h.Earlier)
	a := &h.Earlier[i]
	r.Return(a.Wave, a.Left)
	a.Left, a.Finished = rollout.Reverted, rec.At.Unix()
	if r.Waves[a.Wave].Hosts == nil {
		r.Waves[a.Wave].Hosts = map[rollout.HostPhase]int{}
	}
	r.Waves[a.Wave].Hosts[rollout.Reverted]++
}
