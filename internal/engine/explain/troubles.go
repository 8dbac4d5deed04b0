package explain

import (
	"slices"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// symptomsOf returns the lasting symptoms that a rollout's updates may have caused, each with its hosts.
func symptomsOf(s *state.State, v *inventory.Inventory, r *rollout.Rollout) (out []Obstacle) {
	type kind struct {
		symptom  verdict.Symptom
		suspects packages.Pick
	}
	const maxKinds = 16 // hosts may invent any number
	places := map[kind]int{}
	for _, id := range s.Troubled() {
		x := s.Decided(id).Trouble
		if !x.Accuses(r.ID) || !x.Test.Ended.IsZero() {
			continue
		}
		key := kind{x.Symptom, x.Suspects}
		if _, known := places[key]; !known && len(out) < maxKinds {
			places[key], out = len(out), append(out, Obstacle{Code: reason.RuleUpdateSymptom, Detail: x.Detail, Updates: x.Releases(r)})
		}
		if at, known := places[key]; known {
			out[at].Hosts = append(out[at].Hosts, v.Name(id))
		}
	}
	for _, o := range out {
		slices.Sort(o.Hosts)
	}
	return out
}
