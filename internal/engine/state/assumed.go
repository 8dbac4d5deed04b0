package state

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/model/packages"
)

// AssumeProven returns a view of the state in which a stored policy proves sets at some time. It is for
// forecasts, and must not be changed.
func (s *State) AssumeProven(policy string, sets []packages.Set, at time.Time) *State {
	assumed := *s
	assumed.provenSets = slices.Clone(s.provenSets)
	for _, set := range sets {
		assumed.provenSets = append(assumed.provenSets, ProvenSet{Policy: policy, Ended: at, Since: at, Set: set})
	}
	return &assumed
}
