package tally

import (
	"fmt"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Overlap divides the hosts of a rollout by what reverting it does to them.
type Overlap struct {
	// Own counts the hosts that the revert changes, and Rest those without the target.
	Own, Rest int
	// Kept counts the hosts that keep the target because another rollout applied it.
	Kept int
	// By are those rollouts, oldest first, and Names lists some of the hosts.
	By    []string
	Names string
	first []fleet.HostID
}

// OverlapOf finds the hosts of a rollout that have its target from other rollouts.
func OverlapOf(s *state.State, v *inventory.Inventory, r *rollout.Rollout) (o Overlap) {
	o.Add(s, v, r, v.Hosts())
	return o
}

// Add counts some hosts, which must follow those added before.
func (o *Overlap) Add(s *state.State, v *inventory.Inventory, r *rollout.Rollout, hosts []fleet.HostID) {
	rival := func(other *rollout.Rollout) bool {
		return other != r && (other.SameChange(r) || len(other.Bundles) > 0)
	}
	if !r.Policy.Target.Lasts() || !slices.ContainsFunc(s.Rollouts(), rival) { // a restart leaves nothing behind
		return
	}
	by := map[string]bool{}
	for _, id := range o.By {
		by[id] = true
	}
	for _, id := range hosts {
		seen, h := v.Host(id), s.Decided(id)
		if seen == nil {
			continue
		}
		if _, admitted := Membership(r, id, h); !admitted && !r.Policy.Select.Matches(seen.Labels) {
			continue
		}
		switch other := appliedBy(s, v, r, h, seen); other {
		case nil:
			o.Rest++
		case r:
			o.Own++
		default:
			by[other.ID] = true
			if o.Kept++; o.Kept <= maxLacking {
				o.first = append(o.first, id)
			}
		}
	}
	o.By = slices.DeleteFunc(slices.Clone(s.RolloutIDs), func(id string) bool { return !by[id] })
	o.Names = gate.SomeOf(o.first, o.Kept, v.Name)
}

// appliedBy returns the rollout whose revert removes the target of r from a host. It returns nil
// if the host does not have the target, or is losing it already.
func appliedBy(s *state.State, v *inventory.Inventory, r *rollout.Rollout, h *state.Host, seen *inventory.HostStatus) *rollout.Rollout {
	var by *rollout.Rollout
	switch {
	case h == nil || h.Gone != "":
		return nil
	case h.Rollout == r.ID, slices.Contains(r.Bundles, h.Live) && s.Brought(r, h):
		return r
	case !r.Policy.Target.Disrupts() && h.Live != "" && r.Policy.Provides(h.Live, v.Catalog[h.Live].Manifest):
		by = s.PatchedBy(h, h.Live)
	default:
		for p := range h.Places() {
			other := s.Rollout(p.Rollout)
			has := p.Phase.Acting() || s.Stands(h, p, &seen.Report)
			if has && other.SameChange(r) && (by == nil || other == r) {
				by = other
			}
		}
	}
	if by == nil || by.Phase == rollout.PhaseReverting || by.Phase == rollout.PhaseReverted {
		return nil
	}
	return by
}

// Rollouts names the rollouts that applied the target: "rollout r1", "rollouts r1, r2".
func (o Overlap) Rollouts() string {
	if len(o.By) == 1 {
		return "rollout " + o.By[0]
	}
	return "rollouts " + strings.Join(o.By, ", ")
}

// Stays describes what a revert leaves on the hosts.
func (o Overlap) Stays(t policy.Target) string {
	return fmt.Sprintf("change %q stays on %s (%s), because %s applied it", t, fleet.Count(o.Kept), o.Names, o.Rollouts())
}

// Hint names the commands that remove what a revert leaves.
func (o Overlap) Hint() string {
	return `to remove it, run "afloat rollout revert ` + strings.Join(o.By, `" and "afloat rollout revert `) + `"`
}

// AlreadyApplied warns that hosts of a new rollout have its target from other rollouts.
func AlreadyApplied(s *state.State, v *inventory.Inventory, p *policy.Policy) []string {
	o := OverlapOf(s, v, &rollout.Rollout{ID: s.NextID(), Policy: p})
	if o.Kept == 0 {
		return nil
	}
	return []string{fmt.Sprintf("%s already applied change %q to %s (%s); reverting the new rollout does not take that back",
		o.Rollouts(), p.Target, fleet.Count(o.Kept), o.Names)}
}

// Replaced counts the hosts on which a later change has replaced that of a rollout, so that its revert leaves them alone.
func Replaced(s *state.State, v *inventory.Inventory, r *rollout.Rollout, among []fleet.HostID) (hosts int) {
	for _, id := range among {
		seen, h := v.Host(id), s.Decided(id)
		if p := h.In(r.ID); seen != nil && !p.Leased && p.Phase.Exposed() && !s.Stands(h, p, &seen.Report) {
			hosts++
		}
	}
	return hosts
}
