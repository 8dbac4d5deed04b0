package eligible

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Result is what a rollout would freeze. It is empty for a target that names its version itself.
type Result struct {
	// Sets has one set for each platform with something to install.
	Sets []packages.Set
	// Substituted is state.Command.Substituted.
	Substituted bool
	// Kernels is state.Command.Kernels.
	Kernels map[string]string
	// Sample is state.Command.Sample.
	Sample []fleet.HostID
	// Feed is state.Command.Feed, and Picks are the choices behind it.
	Feed  *policy.Run
	Picks []Pick
	// Omitted are the updates that the target asks for, but that are in no set.
	Omitted []Omitted
	// Ripening are the times at which further wanted versions reach packages.provenFor.
	Ripening []time.Time
	// Superseded are the proven updates in Sets of which hosts are offered a newer version.
	Superseded []packages.Release
	// Listed counts the selected hosts that are online and whose list of updates is known.
	Listed int
}

// Omitted is a group of updates that are left out of a platform's set for the same reason.
type Omitted struct {
	Platform packages.Platform
	Code     reason.Code
	Reason   string
	Packages []packages.Package
}

// Of returns what a rollout of the policy would freeze now.
func Of(s *state.State, v *inventory.Inventory, p *policy.Policy, now time.Time) (out Result) {
	s = s.Within(p.Select)
	if p.Target.Action == policy.Kernel && p.Target.Name == wire.Latest {
		out.Kernels = kernels(v, p, now)
	}
	if !p.Target.Sample.Zero() {
		out.Sample = drawSample(s, v, p, now)
	}
	if p.Target.Feed != "" {
		out.Picks = picks(s, v, p, now)
		out.Feed = runOf(out.Picks)
	}
	if p.Target.Action == policy.Vendor {
		out.Kernels = levels(v, p, now)
	}
	if p.Target.Action != policy.Packages {
		return out
	}
	hosts := map[*packages.List]int{}
	for _, h := range v.ByID {
		// An offline host's list may name versions that have left the archive.
		if l := v.Updates.List(h.Report.Updates.Digest); l != nil && p.Select.Matches(h.Labels) && !h.QuietFor(p.Timeouts.Silent, now) {
			hosts[l]++
			if h.Report.Can(wire.ActionPackages) { // it outvotes all that cannot update, which do not refresh their lists
				hosts[l] += len(v.ByID)
			}
			out.Listed++
		}
	}
	ballots, proofs := map[packages.Platform]*ballot{}, proofsFor(s, p, now.Add(v.Lead))
	for l, n := range hosts {
		if ballots[l.Platform] == nil {
			ballots[l.Platform] = &ballot{platform: l.Platform, filter: FilterOf(v, p), sources: map[string]source{}, fleet: fleetVersionsOf(s, v, p, l, now)}
			if proofs != nil {
				ballots[l.Platform].promotion = newPromotion(proofs, l.Platform, p.Packages, now.Add(v.Lead))
			}
		}
		ballots[l.Platform].add(&v.Updates, l, n)
	}
	blocks := dueBlocks(s, v, p, now)
	for _, on := range slices.SortedFunc(maps.Keys(ballots), func(a, b packages.Platform) int { return cmp.Compare(a.String(), b.String()) }) {
		r := resolver{ballot: ballots[on], policy: p, blocks: blocks, now: now.Add(v.Lead)}
		set := r.resolve()
		out.Substituted = out.Substituted || len(r.fleet.replaced) > 0
		out.Ripening = append(out.Ripening, r.promotion.ripening(r.awaited)...)
		out.Superseded = append(out.Superseded, r.promotion.superseded(&set)...)
		if out.Omitted = append(out.Omitted, r.omitted...); len(set.Packages) > 0 {
			out.Sets = append(out.Sets, set)
		}
	}
	return out
}

// Draft returns the rollout that would start now, for questions about hosts. It is not part of the state.
func Draft(s *state.State, v *inventory.Inventory, p *policy.Policy, now time.Time) *rollout.Rollout {
	frozen := Of(s, v, p, now)
	r := rollout.New(s.NextID(), "", "", p.ForRun(frozen.Feed), now.Add(v.Lead))
	r.Sets, r.Kernels = frozen.Sets, frozen.Kernels
	if frozen.Sample != nil {
		r.Sample = frozen.Sample
	}
	return r
}
