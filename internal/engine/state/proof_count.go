package state

import (
	"cmp"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/model/packages"
)

// ProofWait is why updates that have passed all waves are not proven.
type ProofWait string

// The values of ProofWait.
const (
	Uncounted ProofWait = "uncounted" // the next record counts their hosts
	Minority  ProofWait = "minority"  // at most half of the working hosts have them
)

// ProofCount is the result of counting the hosts of a pending set.
type ProofCount struct {
	// Majority are the updates that most working hosts have, sorted.
	Majority []packages.Release `json:"majority,omitempty"`
}

// applyCount splits pending sets into what is proven from now on, and what still waits.
func (s *State) applyCount(e UpdateEvent, at time.Time) {
	majority := cmp.Or(e.Count, &ProofCount{}).Majority
	part := func(set packages.Set, proven bool) packages.Set {
		return packages.SetOf(set.Platform, slices.DeleteFunc(set.Entries(), func(x packages.Entry) bool {
			_, found := slices.BinarySearch(majority, x.Release)
			return !x.Dependency && found != proven
		}))
	}
	var all []ProvenSet
	for _, p := range s.provenSets {
		if p.Pending != "" && p.Rollout == e.Rollout && p.Set.Platform == e.Platform {
			all = append(all, ProvenSet{Policy: p.Policy, Rollout: p.Rollout, Direct: p.Direct, Ended: at, Since: at, Set: part(p.Set, true)})
			p.Pending, p.Set = Minority, part(p.Set, false)
		}
		all = append(all, p)
	}
	s.provenSets = trimProven(without(all, func(p ProvenSet) bool { return len(p.Set.Packages) == 0 }))
	s.invalidatePlans()
}
