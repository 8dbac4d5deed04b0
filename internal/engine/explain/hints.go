package explain

import (
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
)

// Hint is a hint of a rollout with the names of its hosts. An archive has their IDs.
type Hint struct {
	rollout.Hint
	Names []string `json:"-"`
}

// recordedHints returns the hints of a rollout that has finished, and holds nothing any longer.
func recordedHints(r *rollout.Rollout) (all []Hint) {
	for _, x := range r.Hints {
		x.Released = len(x.Held) > 0
		all = append(all, Hint{Hint: x})
	}
	return all
}

func hintsOf(s *state.State, v *inventory.Inventory, r *rollout.Rollout) (all []Hint) {
	for _, x := range r.Hints {
		x.Released = x.Released || x.Holds() && s.IgnoresHints(r)
		shown := Hint{Hint: x}
		for _, id := range x.Hosts {
			shown.Names = append(shown.Names, v.Name(id))
		}
		all = append(all, shown)
	}
	return all
}
