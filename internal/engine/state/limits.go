package state

import (
	"maps"
	"slices"

	"github.com/afloat-project/afloat/internal/engine/policy"
)

// limitCache holds the limits of the stored policies. It is not stored. Its map and list are replaced, never changed.
type limitCache struct {
	valid  bool
	byText map[string]*policy.Limits
	all    []*policy.Limits
}

// Limits returns the limits of all stored policies, suspended ones included, in the order of their names.
// A policy's entry stays the same pointer until its text changes. The caller must not change the result.
func (s *State) Limits() []*policy.Limits {
	if s.limits.valid {
		return s.limits.all
	}
	next := limitCache{valid: true, byText: map[string]*policy.Limits{}}
	for _, name := range slices.Sorted(maps.Keys(s.Standing)) {
		text := s.Standing[name].Text
		l, known := s.limits.byText[text]
		if !known {
			if p, err := policy.ReadStored(text); err == nil { // the scheduler reports an unreadable policy
				l = p.Limits()
			}
		}
		next.byText[text] = l
		if l != nil {
			next.all = append(next.all, l)
		}
	}
	s.limits = next
	return next.all
}
