package command

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/afloat-project/afloat/internal/base/nearest"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// clash says that two targets cannot both stand on one host: what comes later
// takes the place of what was there.
func clash(a, b policy.Target) bool {
	return a.Action == b.Action && (a.Name == b.Name || a.Kind().Result == wire.Exclusive)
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
			return refuse(state.Start, AboutPhase, "rollout %s, whose place it would take, is %s", id, r.Phase)
		}
	}
	for _, r := range s.Rollouts() {
		if !goesOn(r) || !clash(r.Policy.Target, p.Target) || c.Supersedes(r.ID) {
			continue
		}
		same := r.Policy.Target == p.Target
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
		wants := fmt.Sprintf("wants %s of the same", fleet.Count(shared))
		if shared == 0 {
			wants = "brings the same to other hosts: one at a time, so that what it does there is known first"
		}
		return &RefusedError{Verb: state.Start, Subject: AboutRival, Rival: r.ID,
			Reason: fmt.Sprintf("rollout %s with target %s is %s, and %s", r.ID, r.Policy.Target, r.Phase, wants),
			Hint:   fmt.Sprintf("wait for it with afloat rollout watch %s, or take its place with --supersede %s: hosts keep what they have until the new one takes them", r.ID, r.ID)}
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
		return refuse(v, AboutPhase, "rollout %s has retired: no host has anything of it any more", id)
	}
	return &RefusedError{Verb: v, Subject: AboutID, Reason: fmt.Sprintf("there is no rollout %q", id), Hint: nearest.DidYouMean(id, s.RolloutIDs)}
}
