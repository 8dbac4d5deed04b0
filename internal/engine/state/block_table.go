package state

import "github.com/afloat-project/afloat/internal/model/bundle"

// blockTable is one set of blocks that rules can change: that of the fleet, that of one selector, or a
// draft that shows what a rule would block. A rule is a method, so it is the same for all three.
type blockTable struct {
	bundles map[bundle.Digest]Bad
	targets map[string]Bad
	// s is the state that the rules read, and never change.
	s *State
	// owner is the state whose own table this is. It is nil for a copy.
	owner *State
}

func (s *State) fleetBlocks() blockTable {
	return blockTable{bundles: s.BadBundles, targets: s.BadTargets, s: s, owner: s}
}

// copyBlocks returns a table that starts with a copy of some blocks, which may be nil.
func (s *State) copyBlocks(bundles map[bundle.Digest]Bad, targets map[string]Bad) blockTable {
	return blockTable{bundles: merged(bundles, nil), targets: merged(targets, nil), s: s}
}

// changed invalidates the plans for the fleet's table. The caller of a copy does that if it stores the copy.
func (blocks blockTable) changed() {
	if blocks.owner != nil {
		blocks.owner.invalidatePlans()
	}
}
