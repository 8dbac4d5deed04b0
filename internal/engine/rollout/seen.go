package rollout

import (
	"cmp"
	"slices"

	"github.com/afloat-project/afloat/internal/model/signals"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Seen counts hosts by what was seen to work after their update. Its lists are sorted. They are replaced,
// never changed, so copies may share them.
type Seen struct {
	Working []SignalHosts `json:"working,omitempty"`
	// PolicyChecks counts the hosts that have passed the policy's checks. Unchecked has the restarted services of the others that no signal covers.
	PolicyChecks int         `json:"policy_checks,omitempty"`
	Unchecked    []UnitHosts `json:"unchecked,omitempty"`
	// Unknown counts the hosts whose agent reports none of this.
	Unknown   int  `json:"unknown,omitempty"`
	Truncated bool `json:"truncated,omitempty"`
}

// SignalHosts is a unit that works, or a subject without a unit, with a number of hosts.
type SignalHosts struct {
	Kind  signals.Kind `json:"kind"`
	Name  string       `json:"name"`
	Hosts int          `json:"hosts"`
}

// SeenOn returns the counts of one host. It leaves out the names of sites and containers, so that
// hosts with the same services share one move in the log. reported is nil for an older agent.
func SeenOn(reported *wire.Seen) (s Seen) {
	if reported == nil {
		return Seen{Unknown: 1}
	}
	for _, subject := range reported.Working {
		if subject.Kind == signals.Workloads {
			subject.Name = "containers and guests"
		}
		s.Working = append(s.Working, SignalHosts{subject.Kind, cmp.Or(subject.Unit, subject.Name), 1})
	}
	slices.SortFunc(s.Working, compareSignals)
	s.Working = slices.Compact(s.Working)
	if reported.PolicyChecks {
		s.PolicyChecks = 1
		return s
	}
	for _, unit := range slices.Compact(slices.Sorted(slices.Values(reported.Unchecked))) {
		s.Unchecked = append(s.Unchecked, UnitHosts{Unit: unit, Hosts: 1})
	}
	return s
}

func compareSignals(a, b SignalHosts) int {
	return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Kind, b.Kind))
}

// Add counts hosts that each have the same result of SeenOn.
func (s *Seen) Add(each Seen, hosts int) {
	s.PolicyChecks += each.PolicyChecks * hosts
	s.Unknown += each.Unknown * hosts
	s.Working, s.Unchecked = slices.Clone(s.Working), slices.Clone(s.Unchecked)
	for _, x := range each.Working {
		i, found := slices.BinarySearchFunc(s.Working, x, compareSignals)
		switch {
		case found:
			s.Working[i].Hosts += hosts
		case len(s.Working) < maxUnits:
			s.Working = slices.Insert(s.Working, i, SignalHosts{x.Kind, x.Name, hosts})
		default:
			s.Truncated = true
		}
	}
	var units Services
	for _, u := range each.Unchecked {
		s.Unchecked = units.with(s.Unchecked, UnitHosts{Unit: u.Unit, Hosts: hosts})
	}
	s.Truncated = s.Truncated || units.Truncated
}

// Equal reports whether two counts are the same. Either may be nil.
func (s *Seen) Equal(o *Seen) bool {
	if s == nil || o == nil {
		return s == o
	}
	sameCounts := s.PolicyChecks == o.PolicyChecks && s.Unknown == o.Unknown && s.Truncated == o.Truncated
	return sameCounts && slices.Equal(s.Working, o.Working) && slices.Equal(s.Unchecked, o.Unchecked)
}
