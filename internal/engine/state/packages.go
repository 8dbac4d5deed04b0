package state

import (
	"cmp"
	"maps"
	"slices"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// maxBlockedSets bounds the reverted sets that are remembered. Newer versions have long replaced the oldest.
const maxBlockedSets = 64

// blockSets blocks the sets that hosts were ordered to install. Those of other platforms were never tried.
func (blocks blockTable) blockSets(r *rollout.Rollout, bad Bad) {
	for digest := range r.UsedSets {
		if set := r.UsedSet(digest); set != nil {
			bad.Set = &packages.Set{Platform: set.Platform, Packages: set.Packages}
			blocks.targets["set "+packages.Short(digest)] = bad
			blocks.changed() // the number of entries may stay the same
		}
	}
	names := blocks.blockedNames()
	for _, name := range names[:max(0, len(names)-maxBlockedSets)] {
		delete(blocks.targets, name)
	}
}

// blockedNames returns the keys of BadTargets that are package sets, oldest first.
func (blocks blockTable) blockedNames() []string {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(blocks.targets)), func(name string) bool { return blocks.targets[name].Set == nil })
	slices.SortStableFunc(names, func(a, b string) int { return blocks.targets[a].At.Compare(blocks.targets[b].At) })
	return names
}

// BlockedSets returns the package sets that were reverted, and those of aborted rollouts in which hosts crashed.
func (s *State) BlockedSets() (all []Bad) {
	for _, name := range s.fleetBlocks().blockedNames() {
		all = append(all, s.BadTargets[name])
	}
	for _, r := range s.Rollouts() {
		for _, digest := range slices.Sorted(maps.Keys(r.UsedSets)) {
			if set := r.UsedSet(digest); set != nil && Suspect(r) {
				all = append(all, Bad{Rollout: r.ID, Reason: "hosts crashed, and the rollout was aborted", At: r.Since, Set: set})
			}
		}
	}
	return all
}

// PackageSet returns the set that a host needs for an install order that it has not carried out, or nil.
func (s *State) PackageSet(id fleet.HostID) *packages.Set {
	h := cmp.Or(s.hosts[id], &Host{})
	r := s.rollouts[h.Rollout]
	installs := h.Act != nil && !h.Act.CalledOff && !h.Act.WayBack
	if r == nil || !installs || !h.Phase.Acting() {
		return nil
	}
	if h.Act.Pick != "" {
		return h.Act.Pick.In(r.AllSets()).Set()
	}
	return r.UsedSet(h.Act.Packages.Set)
}
