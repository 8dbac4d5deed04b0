package command

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
)

// Unfinished returns the rollouts with a policy's name that may still change hosts, oldest first:
// those that are under way, and complete ones that serve hosts which come late.
func Unfinished(s *state.State, name string) []*rollout.Rollout {
	return slices.DeleteFunc(s.Rollouts(), func(r *rollout.Rollout) bool {
		owner := r.Policy.Name
		if r.Feed != nil && r.Feed.Policy != "" {
			owner = r.Feed.Policy
		}
		return owner != name || !r.Phase.CanGo(rollout.PhaseAborted) || r.Phase == rollout.PhaseComplete && r.Policy.Target.PerHost()
	})
}

// BlockedUpdates returns the pending updates that a policy asks for but that are blocked, as NAME=VERSION.
func BlockedUpdates(s *state.State, v *inventory.Inventory, p *policy.Policy, now time.Time) (names []string) {
	if p.Target.Action != policy.Packages || len(s.BadTargets)+len(s.LocalBlocks()) == 0 {
		return nil
	}
	for _, o := range eligible.Of(s, v, p, now).Omitted {
		if o.Code != reason.PackageBlocked {
			continue
		}
		for _, update := range o.Packages {
			names = append(names, update.String())
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Waiting counts the hosts that the next run of a continuous policy would change. It is 0 for other policies.
func Waiting(s *state.State, v *inventory.Inventory, p *policy.Policy, now time.Time) int {
	if !p.Schedule.Continuous() || p.Target.Feed != "" { // a feed policy records what it waits for
		return 0
	}
	return Pending(s, v, p, now).Ready
}
