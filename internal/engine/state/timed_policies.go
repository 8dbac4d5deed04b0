package state

import (
	"maps"
	"slices"

	"github.com/afloat-project/afloat/internal/engine/policy"
)

// TimedPolicies returns the active stored policies that have scheduled times, in the order of their
// names. Each text is parsed once. The caller must not change the policies.
func (s *State) TimedPolicies() (out []*policy.Policy) {
	parsed := make(map[string]*policy.Policy, len(s.Standing))
	for _, name := range slices.Sorted(maps.Keys(s.Standing)) {
		stored := s.Standing[name]
		p, known := s.parsed[stored.Text]
		if !known {
			p, _ = policy.ReadStored(stored.Text) // the scheduler reports an unreadable policy
		}
		parsed[stored.Text] = p
		if p != nil && p.Name == name && stored.Suspended == "" && !p.Schedule.Once() && !p.Schedule.Continuous() {
			out = append(out, p)
		}
	}
	s.parsed = parsed
	return out
}
