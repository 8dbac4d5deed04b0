package command

import (
	"slices"

	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// SelectorWarnings describes the selectors of a policy that probably do not fit the fleet.
func SelectorWarnings(s *state.State, v *inventory.Inventory, p *policy.Policy) []string {
	return slices.Concat(fleet.Warnings(p.Selectors(), index.Labelled(s, v)), withoutFacts(v, p), withoutRole(v, p), withoutActive(v, p), checksAfterDrain(v, p))
}
