package state

import (
	"slices"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// Withdrawal is an update of a rollout that is reverted only on some hosts, by an operator or because it is at fault.
type Withdrawal struct {
	Rollout string           `json:"rollout"`
	Release packages.Release `json:"release"`
}

// Withdraws reports whether an operator has reverted an update of a rollout by name, everywhere or on
// this host. The host may be nil.
func (h *Host) Withdraws(r *rollout.Rollout, release packages.Release) bool {
	if slices.Contains(r.Withdrawn, release) {
		return true
	}
	return h != nil && slices.Contains(h.Withdrawn, Withdrawal{r.ID, release})
}

// WithdrawnOf returns the updates of a pick that an operator has reverted by name, everywhere or on this host.
func (h *Host) WithdrawnOf(r *rollout.Rollout, pick packages.Pick) []packages.Release {
	if len(r.Withdrawn)+len(h.Withdrawn) == 0 {
		return nil
	}
	return slices.DeleteFunc(pick.In(r.AllSets()).Releases(), func(release packages.Release) bool { return !h.Withdraws(r, release) })
}

// applyLocalWithdrawal reverts some updates of a rollout on c.Hosts, and blocks them for c.Select. The
// rollout's proof stays, unless the selector covers all of its hosts.
func (s *State) applyLocalWithdrawal(r *rollout.Rollout, c Command, bad Bad) error {
	hosts, err := fleet.ParseSelector(c.Select)
	if err != nil {
		return err
	}
	s.blockOn(hosts, bad, func(blocks blockTable, bad Bad) {
		blocks.blockUpdates(c.Releases, bad)
		blocks.blockImages(r, c.Releases, bad)
	})
	if r.Policy.Select.Narrows(hosts) {
		s.disproveFor(r, c.Releases)
	}
	r.BeginUndo(c.Releases)
	conflicts := NewConflicts(s, r, c.Releases)
	for _, id := range c.Hosts {
		h := s.host(id)
		for _, release := range c.Releases {
			if !h.Withdraws(r, release) {
				h.Withdrawn = append(slices.Clip(h.Withdrawn), Withdrawal{r.ID, release})
			}
		}
		if conflicts.Of(h).CanUndo() {
			s.orderUndo(r, id, false)
		}
	}
	return nil
}
