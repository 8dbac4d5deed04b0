package policy

import (
	"slices"

	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// InQuorum reports whether a stored quorum protects a host.
func InQuorum(all []*Limits, host fleet.Labels) bool {
	return slices.ContainsFunc(all, func(l *Limits) bool { return l.hasMember(host) })
}

// QuorumChecks returns the distinct checks of the policies whose quorums protect a host, as many as an order can have.
func QuorumChecks(all []*Limits, host fleet.Labels) (checks wire.HealthChecks) {
	for _, l := range all {
		if len(l.Checks) == 0 || !l.hasMember(host) {
			continue
		}
		for _, c := range l.Checks {
			if len(checks) < wire.MaxHealthChecks && !slices.Contains(checks, c) {
				checks = append(checks, c)
			}
		}
	}
	return checks
}

func (l *Limits) hasMember(host fleet.Labels) bool {
	if len(l.quorums) == 0 || !l.Select.Matches(host) {
		return false
	}
	return slices.ContainsFunc(l.quorums, func(b *Budget) bool {
		_, labelled := host[b.GroupBy]
		grouped := labelled || b.GroupBy == ""
		return grouped && b.Select.Matches(host)
	})
}

// Guards reports whether a host is a member of a quorum or a pair, by the policy or by a stored one.
func (p *Policy) Guards(stored []*Limits, host fleet.Labels) bool {
	return p.Down.Quorum || InQuorum(stored, host) || slices.ContainsFunc(p.BudgetsUnder(stored), func(b Budget) bool {
		_, labelled := host[b.GroupBy]
		return b.Guards() && (labelled || b.GroupBy == "") && b.Select.Matches(host)
	})
}
