package state

import (
	"slices"

	"github.com/afloat-project/afloat/internal/model/packages"
)

// updateKey returns the key of a blocked update in BadTargets.
func updateKey(release packages.Release) string { return "update " + string(release) }

// Blocks answers which updates are blocked in the whole fleet. It is a copy, so it may be read outside of the event loop.
type Blocks struct {
	targets map[string]Bad
	sets    []Bad
}

// Blocks returns the updates that are blocked now.
func (s *State) Blocks() Blocks {
	b := Blocks{targets: map[string]Bad{}, sets: s.BlockedSets()}
	for key, bad := range s.BadTargets {
		b.targets[key] = bad
	}
	return b
}

// Of returns why a binary package of an update is blocked, and whether it is.
func (b Blocks) Of(release packages.Release, p packages.Package) (Bad, bool) {
	if bad, blocked := b.targets[updateKey(release)]; blocked {
		return bad, true
	}
	i := slices.IndexFunc(b.sets, func(bad Bad) bool { return slices.Contains(bad.Set.Packages, p) })
	if i < 0 {
		return Bad{}, false
	}
	return b.sets[i], true
}
