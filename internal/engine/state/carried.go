package state

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// CarriedPatch is the live patch of an earlier rollout that a host keeps under another:
// it counts in the exposure of the earlier one.
type CarriedPatch struct {
	Rollout string    `json:"rollout"`
	Applied time.Time `json:"applied"`
}

// carry notes, before another rollout takes a host, whose live patch it has.
func (s *State) carry(h *Host, by *rollout.Rollout) {
	r := s.rollouts[h.Rollout]
	if r != nil && r != by && h.Phase.Exposed() && slices.Contains(r.Bundles, h.Live) {
		h.Kept = &CarriedPatch{r.ID, h.Applied}
	}
}

// OnTrial says that a host has its live patch from a wave that is not over, and never
// will be if the rollout was superseded.
func (s *State) OnTrial(h *Host) bool {
	r := s.rollouts[h.Rollout]
	return r != nil && h.Phase.Exposed() && slices.Contains(r.Bundles, h.Live) && !r.Over(h.Wave)
}

// dropCarriedPatch takes a host out of the exposure of the rollout whose live patch it kept,
// unless it has that still, or back: then it has had it since it got it first.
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
	if h.Kept == nil && h.Before != nil && h.Before.Rollout != h.Rollout && has(h.Before) {
		s.rollouts[h.Before.Rollout].Exposure.Return(1, h.Before.Applied)
		h.Kept, h.Before = h.Before, nil
	}
}

// leadsBack says that a host goes back to what it had from there.
func (s *State) leadsBack(h *Host, k *CarriedPatch) bool {
	return k != nil && slices.Contains(s.rollouts[k.Rollout].Bundles, h.Prev)
}

// HadSince is from when on a host had what a crash of it is held against: from the
// crash, if it went down while that went on.
func (h *Host) HadSince(id string, c gate.Crash) time.Time {
	applied := h.Applied
	for _, k := range []*CarriedPatch{h.Before, h.Kept} {
		if k != nil && k.Rollout == id && h.Rollout != id {
			applied = k.Applied
		}
	}
	if applied.IsZero() {
		return c.At
	}
	return applied
}

// RunsSince says since when a host has what the rollout brought it.
func (h *Host) RunsSince(r *rollout.Rollout) (since time.Time, ok bool) {
	switch {
	case h == nil:
	case h.Rollout == r.ID:
		return h.Applied, r.HostPhase(h.Phase, h.Wave).Exposed()
	case h.Kept != nil && h.Kept.Rollout == r.ID:
		return h.Kept.Applied, true
	}
	return time.Time{}, false
}

// ProvenBy says that a host has what the rollout brought it, and its wave there is over.
func (h *Host) ProvenBy(r *rollout.Rollout) bool {
	if _, has := h.RunsSince(r); !has {
		return false
	}
	if h.Rollout == r.ID {
		return r.Over(h.Wave)
	}
	return r.Phase == rollout.PhaseComplete
}

// RunsSame says that a host runs what crashed another of the rollout, or went down for it by order.
func (h *Host) RunsSame(r *rollout.Rollout, live bundle.Digest) bool {
	return h != nil && (live != "" && h.Live == live || h.Rollout == r.ID && r.HostPhase(h.Phase, h.Wave).Acted())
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

// WentBack says that the rollout which took the host last has nothing there any
// more: the host went back to what an earlier one brought.
func (s *State) WentBack(h *Host) bool {
	by := s.rollouts[h.Rollout]
	return by != nil && (h.Phase == rollout.Reverted || h.Phase == rollout.Failed && by.Phase.Over())
}

// RunsAgain says that a host went back from a newer rollout to what r had brought,
// and runs that by its report.
func (s *State) RunsAgain(r *rollout.Rollout, h Host, report wire.Report) bool {
	return s.WentBack(&h) && slices.Contains(r.Bundles, h.Live) && gate.Runs(&report, h.Live)
}

// FirstLine is what a host says in a sentence: what its kernel said follows it.
func FirstLine(reason string) string {
	first, _, _ := strings.Cut(reason, "\n")
	return strings.TrimSuffix(first, ":")
}

// Brought says that a host has its live patch from r, or from nobody who still
// stands for it: what another rollout brought is not r's to take off.
func (s *State) Brought(r *rollout.Rollout, h *Host) bool {
	by := s.PatchedBy(h, h.Live)
	return by == nil || by == r || by.Phase.Over() || by.Phase == rollout.PhaseReverting
}

// CountsElsewhere says that a host is for a newer rollout to count, by which of them
// decide what code it runs.
func (s *State) CountsElsewhere(r *rollout.Rollout, h *Host, decide map[string]bool) bool {
	if h == nil {
		return false
	}
	if !decide[h.Rollout] { // it may have restarted a service since
		return h.Rollout != r.ID && h.broughtBy(r, decide)
	}
	return !s.WentBack(h) || h.Live != "" && !slices.Contains(r.Bundles, h.Live)
}

// broughtBy says that one of those rollouts brought the host something since r had it.
func (h *Host) broughtBy(r *rollout.Rollout, decide map[string]bool) bool {
	for _, a := range slices.Backward(h.Earlier) {
		switch {
		case a.Rollout == r.ID:
			return false
		case decide[a.Rollout]:
			return a.Left.Exposed()
		}
	}
	return false
}

// LastMeant says that the rollout which took a host last was to bring it the target
// of r, and the host went back to something else.
func (s *State) LastMeant(r *rollout.Rollout, h *Host) bool {
	return h != nil && s.WentBack(h) && s.rollouts[h.Rollout].SameChange(r)
}

// ActedFor says that a host had done what r ordered when another rollout took it.
func (h *Host) ActedFor(r *rollout.Rollout) bool {
	return h != nil && slices.ContainsFunc(h.Earlier, func(a Admission) bool { return a.Rollout == r.ID && a.Left.Exposed() })
}

// returns takes a host out of the counts of a rollout that had it before and is
// about to take it again, so that it counts once.
func (h *Host) returns(r *rollout.Rollout, m Move) {
	if m.To != rollout.Admitted || h.Rollout == r.ID {
		return
	}
	h.Earlier = slices.Clone(h.Earlier)
	for i := range h.Earlier {
		if a := &h.Earlier[i]; a.Rollout == r.ID && a.Left != "" {
			r.Return(a.Wave, a.Left)
			a.Left, a.Wave = "", 0
		}
	}
}

// Newer says that rollout a began after b.
func (s *State) Newer(a, b *rollout.Rollout) bool {
	return slices.Index(s.RolloutIDs, a.ID) > slices.Index(s.RolloutIDs, b.ID)
}
