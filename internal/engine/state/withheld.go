package state

import (
	"maps"
	"slices"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// Withholding returns a view of the state in which the updates, bundles and levels of some held or
// paused rollouts are blocked. The next run of their policy is frozen from it. The view must not be changed.
func (s *State) Withholding(stopped []*rollout.Rollout) *State {
	if len(stopped) == 0 {
		return s
	}
	view, blocks := *s, s.copyBlocks(s.BadBundles, s.BadTargets)
	view.BadBundles, view.BadTargets = blocks.bundles, blocks.targets
	for _, r := range stopped {
		bad := Bad{Rollout: r.ID, Reason: "the rollout is held or paused", At: r.Since}
		blocks.blockUpdates(s.withheld(r), bad)
		for release, level := range r.Kernels {
			view.BadTargets[r.Policy.Target.LevelKey(release, level)] = bad
		}
		if r.Feed == nil {
			continue
		}
		for _, d := range r.Feed.Bundles {
			// A kernel crash also keeps the bundle's patch set from other kernels.
			bad.Crashed = slices.ContainsFunc(r.Crashed[r.Pardoned:], func(c gate.Crash) bool { return c.Live == d && !c.Unexplained() })
			if _, blocked := s.BadBundles[d]; !blocked {
				view.BadBundles[d] = bad
			}
		}
	}
	return &view
}

// withheld returns the updates of a stopped rollout that the next run leaves out. If crashes hold it, and it has kernel code, that explains them.
func (s *State) withheld(r *rollout.Rollout) []packages.Release {
	if r.Hold.Rule == gate.RuleHint && r.Phase != rollout.PhasePaused {
		return slices.Sorted(maps.Keys(s.HeldByHints(r)))
	}
	byCrashes := r.Hold.Rule == gate.RuleCap || r.Hold.Rule == gate.RuleEvidence
	if code := KernelCode(r); byCrashes && len(code) > 0 && slices.ContainsFunc(r.Crashed[r.Pardoned:], gate.Crash.Signed) {
		return code
	}
	return r.Releases()
}

// StoppedChanges returns the held and paused rollouts of package updates, and those that have given hosts other kernels.
func (s *State) StoppedChanges() (stopped []*rollout.Rollout) {
	for _, id := range s.RolloutIDs {
		if r := s.rollouts[id]; len(r.Booted)+len(r.Sets) > 0 && r.Stopped() {
			stopped = append(stopped, r)
		}
	}
	return stopped
}

// stoppedIDs changes whenever a hold or pause changes StoppedChanges or a Successor.
func (s *State) stoppedIDs() (ids string) {
	for _, r := range s.StoppedChanges() {
		ids += r.ID
	}
	return ids
}
