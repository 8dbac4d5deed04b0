package state

import (
	"slices"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// crashBlocksVersion is the first record version in which crashes block no kernel that came beside a newer one,
// and in which an update does not become proven while they hold its rollout.
const crashBlocksVersion = 10

// unbooted returns the updates of a rollout whose kernel no crashed host has run, because each of those that
// got it also got a newer one. It returns none if it is unknown what one of those hosts got.
func (s *State) unbooted(r *rollout.Rollout) []packages.Release {
	var passedOver, mayHaveRun []packages.Release
	for _, c := range r.Crashed[r.Pardoned:] {
		h := s.Decided(c.Host)
		if h == nil || h.InstallOf(r.ID) == nil {
			return nil
		}
		picked := h.InstallOf(r.ID).Pick.In(r.AllSets())
		releases := picked.Releases()
		got := slices.DeleteFunc(slices.Clone(picked.Entries), func(e packages.Entry) bool { return !slices.Contains(releases, e.Release) })
		for _, e := range got {
			hasNewer := slices.ContainsFunc(got, func(other packages.Entry) bool { return bootsInstead(other.Package, e.Package) })
			if hasNewer {
				passedOver = append(passedOver, e.Release)
			} else if packages.KernelIn(e.Package) != "" || packages.BringsModule(e.Name) {
				mayHaveRun = append(mayHaveRun, e.Release)
			}
		}
	}
	return slices.DeleteFunc(passedOver, func(release packages.Release) bool { return slices.Contains(mayHaveRun, release) })
}

// bootsInstead reports whether a host with two packages boots the kernel of the first in place of that of the second.
func bootsInstead(newer, older packages.Package) bool {
	return kernel.Supersedes(packages.KernelIn(newer), packages.KernelIn(older))
}
