package inventory

import (
	"maps"

	"github.com/afloat-project/afloat/internal/engine/plan"
)

// Beside notes what is known of the fleet's other shards.
func (v *Inventory) Beside(b plan.Board) {
	if !b.SameTrials(v.Board) {
		v.invalidatePlans()
	}
	v.Board = &b
	if bad := b.Bad(); !maps.Equal(bad, v.BadElsewhere) {
		v.BadElsewhere = bad
		v.invalidatePlans()
	}
}
