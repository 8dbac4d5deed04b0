package command

import (
	"fmt"
	"slices"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// checkSupersede sorts the rollouts that a start supersedes, and refuses those that cannot be aborted.
func checkSupersede(s *state.State, c *state.Command) error {
	slices.Sort(c.Supersede)
	c.Supersede = slices.Compact(c.Supersede)
	for _, id := range c.Supersede {
		if r := s.Rollout(id); r == nil {
			return unknownRollout(s, state.Start, id)
		} else if !r.Phase.CanGo(rollout.PhaseAborted) {
			return refuse(reason.InvalidState, state.Start, AboutPhase, "rollout %s cannot be superseded because it is %s", id, r.Phase)
		}
	}
	return nil
}

// duplicates reports whether a start repeats or contradicts an unfinished rollout on their common hosts,
// and whether it does so on any hosts. Leases keep any two rollouts apart, so this only protects an
// operator from a mistake, and a named version from a second rollout that would pass its gate.
func duplicates(p *policy.Policy, r *rollout.Rollout, scheduled bool) (onCommonHosts, anywhere bool) {
	t, other, emergency := p.Target, r.Policy.Target, p.Urgency == policy.Emergency
	named := t == other && !t.Freezes() && !t.PerHost() && p.Run == nil && t.Feed == ""
	if scheduled {
		overtakes := emergency && !r.Stopped()
		return false, named && t.Lasts() && !overtakes
	}
	if p.Fix != nil && t.Action == policy.Packages && r.Policy.Fix == nil { // its hosts need not wait for their wave of that rollout
		return false, false
	}
	if p.Fix != nil && t.Action == policy.Packages && r.OnlySoaks() { // it has taken its hosts, so newer updates need a new fix
		return false, false
	}
	overlaps := t.Action == other.Action && (t.Name == other.Name || t.Kind().Result == wire.Exclusive)
	overtakes := emergency && (t != other || r.Policy.Urgency != policy.Emergency)
	return overlaps && !overtakes, named
}

// checkDuplicate refuses such a start, unless it supersedes the other rollout.
func checkDuplicate(s *state.State, v *inventory.Inventory, p *policy.Policy, c *state.Command) error {
	for _, r := range s.Rollouts() {
		onCommonHosts, anywhere := duplicates(p, r, c.Scheduled)
		if conflicts := onCommonHosts || anywhere; !conflicts || !unfinished(r) || c.Supersedes(r.ID) {
			continue
		}
		common := 0
		for _, h := range v.ByID {
			if r.Policy.Select.Matches(h.Labels) && p.Select.Matches(h.Labels) {
				common++
			}
		}
		if !anywhere && common == 0 {
			continue
		}
		if err := checkSelects(v, p.Select); err != nil { // that is the better message
			return err
		}
		other := fmt.Sprintf("rollout %s (change %q, %s)", r.ID, humanize.Target(r.Policy.Target.String()), r.Phase)
		why := fmt.Sprintf("%d of these hosts %s already in %s", common, humanize.Plural(common, "is", "are"), other)
		if common == 0 {
			why = other + " is applying the same change to other hosts, and a change has one active rollout at a time"
		}
		return &RefusedError{Code: reason.RolloutConflict, Verb: state.Start, Subject: AboutRival, Rival: r.ID, Reason: why,
			Hint: fmt.Sprintf(`wait with "afloat rollout watch %s", or add --supersede %s to abort it; hosts keep its changes until the new rollout reaches them`, r.ID, r.ID)}
	}
	return nil
}

// unfinished reports whether a rollout has hosts yet to take.
func unfinished(r *rollout.Rollout) bool {
	return r.Phase == rollout.PhaseRunning || r.Phase == rollout.PhasePaused
}
