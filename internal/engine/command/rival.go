package command

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/nearest"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// clash says that two targets cannot both stand on one host: what comes later
// takes the place of what was there.
func clash(a, b policy.Target) bool {
	return a.Action == b.Action && (a.Name == b.Name || a.Kind().Result == wire.Exclusive)
}

// Compete reports whether scheduled runs of two policies take turns, because they share a host and
// either clash or both update packages.
func Compete(v *inventory.Inventory, a, b *policy.Policy) bool {
	if !clash(a.Target, b.Target) && (a.Target.Action != policy.Packages || b.Target.Action != policy.Packages) {
		return false
	}
	for _, h := range v.ByID {
		if a.Select.Matches(h.Labels) && b.Select.Matches(h.Labels) {
			return true
		}
	}
	return false
}

// checkRivals refuses a rollout that would take hosts that another one has or is
// about to take, unless it takes that one's place.
func checkRivals(s *state.State, v *inventory.Inventory, p *policy.Policy, c *state.Command) error {
	slices.Sort(c.Supersede)
	c.Supersede = slices.Compact(c.Supersede)
	for _, id := range c.Supersede {
		if r := s.Rollout(id); r == nil {
			return unknownRollout(s, state.Start, id)
		} else if !r.Phase.CanGo(rollout.PhaseAborted) {
			return refuse(reason.InvalidState, state.Start, AboutPhase, "rollout %s cannot be superseded because it is %s", id, r.Phase)
		}
	}
	for _, r := range s.Rollouts() {
		if !goesOn(r) || !clash(r.Policy.Target, p.Target) || c.Supersedes(r.ID) {
			continue
		}
		same := r.Policy.Target == p.Target && !p.Target.Freezes() && !p.Target.PerHost() && p.Run == nil && p.Target.Feed == "" // each rollout freezes its own versions
		shared := 0
		for _, h := range v.ByID {
			if r.Policy.Select.Matches(h.Labels) && p.Select.Matches(h.Labels) {
				shared++
			}
		}
		if !same && shared == 0 {
			continue
		}
		if err := checkSelects(v, p.Select); err != nil { // a selector of nobody is in nobody's way
			return err
		}
		other := fmt.Sprintf("rollout %s (target %q, %s)", r.ID, humanize.Target(r.Policy.Target.String()), r.Phase)
		why := fmt.Sprintf("%d of these hosts %s already in %s", shared, humanize.Plural(shared, "is", "are"), other)
		if shared == 0 {
			why = other + " is applying the same target to other hosts, and a target has one active rollout at a time"
		}
		return &RefusedError{Code: reason.RolloutConflict, Verb: state.Start, Subject: AboutRival, Rival: r.ID, Reason: why,
			Hint: fmt.Sprintf(`wait with "afloat rollout watch %s", or add --supersede %s to abort it; hosts keep its changes until the new rollout reaches them`, r.ID, r.ID)}
	}
	return nil
}

// goesOn says that the rollout is under way: it has hosts yet to take.
func goesOn(r *rollout.Rollout) bool {
	return r.Phase == rollout.PhaseRunning || r.Phase == rollout.PhasePaused
}

// unknownRollout refuses a command about a rollout that is not there.
func unknownRollout(s *state.State, v state.Verb, id string) error {
	if n, err := strconv.Atoi(strings.TrimPrefix(id, "r")); err == nil && n > 0 && n <= s.Begun {
		return refuse(reason.InvalidState, v, AboutPhase, "rollout %s is retired: no host has its changes any more", id)
	}
	return &RefusedError{Code: reason.NotFound, Verb: v, Subject: AboutID, Reason: fmt.Sprintf("rollout %q not found", id), Hint: nearest.DidYouMean(id, s.RolloutIDs)}
}
