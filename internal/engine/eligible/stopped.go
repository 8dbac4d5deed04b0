package eligible

import (
	"cmp"
	"slices"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// A kernel reaches hosts by kernel rollouts, reboots and package updates. While the rollout of one is
// held or paused, the other ways must not bring it to that rollout's hosts. Nor may the updates of
// such a rollout come as the dependencies of others.

// stoppedOn returns a byte for each of Terms.stopped, which is 1 if that rollout binds the host.
func (e *Terms) stoppedOn(h *inventory.HostStatus) string {
	if len(e.stopped) == 0 || e.Rollout.Policy.Urgency == policy.Emergency {
		return ""
	}
	binds := make([]byte, len(e.stopped))
	for i, r := range e.stopped {
		bindsOthers := r.ID != e.Rollout.ID && r.Hold.Rule != gate.RuleHint // a hint holds its suspects in every rollout, and nothing else
		if bindsOthers && r.Policy.Select.Matches(h.Labels) {
			binds[i] = 1
		}
	}
	return string(binds)
}

// stoppedKernel returns a blocker if one of the rollouts of stoppedOn has a kernel of this name.
func (e *Terms) stoppedKernel(binds, name string) *Blocker {
	for i := range len(binds) {
		if r := e.stopped[i]; binds[i] == 1 && slices.Contains(r.Booted, name) {
			b := Blocked(KindHold, "rollout "+r.ID+" continues, or there is a newer kernel", "would get kernel %s, whose rollout %s is held or paused", name, r.ID)
			b.StoppedBy = r.ID
			return b
		}
	}
	return nil
}

// stoppedUpdates returns the blockers of the pending updates that bring such a kernel, and of the
// stopped updates that this rollout has only as dependencies, or that have left a host down.
func (e *Terms) stoppedUpdates(key updateKey) map[packages.Release]*Blocker {
	if key.stopped == "" {
		return nil
	}
	all, own := map[packages.Release]*Blocker{}, e.Rollout.Releases()
	for i, r := range e.stopped {
		if r.ID == e.Rollout.ID || r.PastItsWaves() {
			continue
		}
		b := Blocked(KindHold, "rollout "+r.ID+" continues", "needs updates of rollout %s, which is held or paused", r.ID)
		b.StoppedBy = r.ID
		for _, release := range e.heldTrials(r) {
			all[release] = b
		}
		if key.stopped[i] == 0 {
			continue
		}
		for _, release := range r.Releases() {
			_, wanted := slices.BinarySearch(own, release)
			ownCanary := wanted && r.Hold.Rule != gate.RuleDown // it would be the second host to go down
			if !ownCanary && !e.s.Updates.Of(release).Final(e.Rollout, key.list.Platform, e.made) {
				all[release] = b
			}
		}
	}
	for i := range key.list.Updates {
		if u := &key.list.Updates[i]; packages.BringsKernel(u.Name) {
			all[u.Release()] = cmp.Or(all[u.Release()], e.stoppedKernel(key.stopped, u.Version), e.stoppedKernel(key.stopped, packages.KernelIn(u.Package)))
		}
	}
	return all
}

// heldTrials returns the updates that hosts have failed with, and that a canary of a held rollout still runs.
// No other host of the fleet tries them meanwhile.
func (e *Terms) heldTrials(r *rollout.Rollout) (disputed []packages.Release) {
	if r.Hold.Rule == "" || r.Limited {
		return nil
	}
	for _, c := range r.Canaries {
		for _, release := range c.Releases {
			if e.s.Updates.Of(release).Disputed() || slices.Contains(r.Retry.Tried, release) {
				disputed = append(disputed, release)
			}
		}
	}
	return disputed
}
