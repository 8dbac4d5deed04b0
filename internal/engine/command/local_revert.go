package command

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/nearest"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// maxHostBytes limits the IDs in the record of a revert with a selector.
const maxHostBytes = 400 << 10

// nameHosts completes the revert of some updates on the hosts of c.Select.
func nameHosts(s *state.State, v *inventory.Inventory, r *rollout.Rollout, c *state.Command, named []packages.Release) error {
	sel, err := fleet.ParseSelector(c.Select)
	switch {
	case len(c.Select) > state.MaxSaid:
		return refuse(reason.InvalidRequest, c.Verb, "", "the selector is too long: %d bytes (limit: %d)", len(c.Select), state.MaxSaid)
	case err != nil:
		return refuse(reason.InvalidRequest, c.Verb, "", "%v", err)
	case state.Undone(r):
		return refuse(reason.InvalidState, c.Verb, AboutPhase, "rollout %s is already %s", r.ID, r.Phase)
	}
	c.Releases, c.Hosts = named, nil
	size, conflicts := 0, state.NewConflicts(s, r, named)
	for _, id := range v.Hosts() {
		h := s.Decided(id)
		x := conflicts.Of(h)
		able := len(x.Releases) > 0 && x.Later == ""
		if (able || h.In(r.ID).Phase.Acting()) && sel.Matches(v.Host(id).Labels) {
			c.Hosts, size = append(c.Hosts, id), size+len(id)+len(`"",`)
		}
	}
	if size > maxHostBytes {
		return &RefusedError{Code: reason.InvalidRequest, Verb: c.Verb, Reason: fmt.Sprintf("%s are too many for one selector", fleet.Count(len(c.Hosts))),
			Hint: "undo the update in several parts, or without a selector"}
	}
	return nil
}

// undoneWith returns the selectors that count against one operator's limit in a revert: its own, and those
// of the earlier reverts of the same updates.
func undoneWith(s *state.State, r *rollout.Rollout, c *state.Command, now time.Time) []fleet.Selector {
	all := revertedWith(s, r, now)
	if sel, err := fleet.ParseSelector(c.Select); err == nil && !sel.All() {
		all = []fleet.Selector{sel}
	}
	for _, release := range c.Releases {
		for _, other := range s.Rollouts() {
			if slices.Contains(other.Withdrawn, release) {
				all = append(all, other.Policy.Select)
			}
		}
		for _, scope := range s.LocalBlocks() {
			if (state.LocalBlocks{scope}).Covers(scope.Hosts.Selector, release) {
				all = append(all, scope.Hosts.Selector)
			}
		}
	}
	return all
}

// checkAllowOn finds the local blocks of a name that bind no host outside c.Select.
func checkAllowOn(s *state.State, v *inventory.Inventory, c *state.Command) error {
	sel, err := fleet.ParseSelector(c.Select)
	if err != nil {
		return refuse(reason.InvalidRequest, c.Verb, "", "%v", err)
	}
	selected := v.Selecting(sel)
	for _, scope := range s.LocalBlocks() {
		named, hosts := localBlocksNamed(state.LocalBlocks{scope}, v, c.Target), scope.Hosts.Selector
		if len(named) == 0 {
			continue
		}
		sameHosts := v.Selecting(hosts) > 0 && v.SelectingAny([]fleet.Selector{sel, hosts}) == selected
		for i := 0; i < len(named) && (sameHosts || hosts.Narrows(sel)); i++ {
			named[i].Hosts = state.Clip(hosts.String(), state.MaxClaim)
			c.LocalBlocks = append(c.LocalBlocks, named[i])
		}
	}
	if len(c.LocalBlocks) == 0 {
		return &RefusedError{Code: reason.NotFound, Verb: c.Verb, Reason: fmt.Sprintf("no block of %.80q binds only hosts with %.200s", c.Target, c.Select),
			Hint: cmp.Or(nearest.Name(c.Target, blockedNames(s, v)), `run "afloat unblock" to list the blocks with their hosts`)}
	}
	return nil
}
