package state

import (
	"maps"
	"slices"

	"github.com/afloat-project/afloat/internal/engine/policy"
)

// TimedPolicies returns the RecurringPolicies that have scheduled times.
func (s *State) TimedPolicies() []*policy.Policy {
	return slices.DeleteFunc(s.RecurringPolicies(), func(p *policy.Policy) bool { return p.Schedule.Continuous() })
}

// RecurringPolicies returns the active stored policies that have a schedule, in the order of their
// names. Each text is parsed once. The caller must not change the policies.
func (s *State) RecurringPolicies() (out []*policy.Policy) {
	parsed := make(map[string]*policy.Policy, len(s.Standing))
	for _, name := range slices.Sorted(maps.Keys(s.Standing)) {
		stored := s.Standing[name]
		p, known := s.parsed[stored.Text]
		if !known {
			p, _ = policy.ReadStored(stored.Text) // the scheduler reports an unreadable policy
		}
		parsed[stored.Text] = p
		readable := p != nil && p.Name == name
		if readable && stored.Suspended == "" && !p.Schedule.Once() {
			out = append(out, p)
		}
	}
	s.parsed = parsed
	return out
}
