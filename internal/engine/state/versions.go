package state

import (
	"maps"
	"time"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// Versions is a set of blocked versions, with the keys of BadBundles and BadTargets. It shares nothing with the State.
type Versions struct {
	Bundles map[bundle.Digest]Bad
	Targets map[string]Bad
}

// Empty reports whether the set has no version.
func (x Versions) Empty() bool { return len(x.Bundles)+len(x.Targets) == 0 }

// Update returns the block of a package update, and whether there is one.
func (x Versions) Update(release packages.Release) (Bad, bool) {
	bad, blocked := x.Targets[UpdateKey(release)]
	return bad, blocked
}

// BlockedVersions returns the versions that are blocked now.
func (s *State) BlockedVersions() Versions {
	return Versions{maps.Clone(s.BadBundles), maps.Clone(s.BadTargets)}
}

// WouldBlock returns the versions that an operator's revert of a rollout blocks, or of only some of its
// updates. It applies the revert's own rule to an empty set, so the two cannot disagree.
func (s *State) WouldBlock(r *rollout.Rollout, only []packages.Release) Versions {
	blocks, bad := s.copyBlocks(nil, nil), Bad{Rollout: r.ID}
	if len(only) > 0 {
		blocks.blockUpdates(only, bad)
	} else {
		blocks.keepOut(r, bad, "", nil, RecordVersion)
	}
	return Versions{blocks.bundles, blocks.targets}
}

// RevertExpired reports whether the hosts of a package rollout may have deleted what they need to undo it.
func RevertExpired(r *rollout.Rollout, at time.Time) bool {
	return len(r.Sets) > 0 && r.Phase == rollout.PhaseComplete && at.After(RevertibleUntil(r))
}
