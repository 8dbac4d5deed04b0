package index

import (
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/rollout"
)

// resources returns the comparison of a rollout's resource use. A hold outlasts its measurements: only a recovery or a resume ends it.
func (t *Moment) resources(r *rollout.Rollout) gate.Resources {
	known := t.Inventory.Resources[r.ID]
	switch {
	case r.Passes(gate.RuleResources):
		known.Excess = nil
	case r.Hold.Rule == gate.RuleResources && !known.Recovered:
		known.Held = r.Hold.Text
	}
	return known
}
