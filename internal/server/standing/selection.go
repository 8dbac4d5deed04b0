package standing

import (
	"slices"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/needs"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/attention"
)

// This file keeps the fix that an item offers to the hosts of that item.

// HostsWith returns the hosts that have a need which a query keeps. The result is never nil.
func (s *Snapshot) HostsWith(q api.NeedQuery) map[fleet.HostID]bool {
	hosts := map[fleet.HostID]bool{}
	for _, g := range s.evaluate(api.UpdateQuery{}).groups {
		if slices.ContainsFunc(g.needs, func(n needs.Need) bool {
			return entryOf(&n).matches(q) && (g.Names(&n, q.Subject) || isAmong(&n, q.Subject))
		}) {
			for _, id := range g.ids {
				hosts[fleet.HostID(id)] = true
			}
		}
	}
	return hosts
}

// isAmong reports whether a subject stands for all updates, or all security updates, and the need is one of them.
func isAmong(n *needs.Need, subject string) bool {
	return n.Fix == needs.Update && (subject == policy.AllUpdates || subject == policy.SecurityUpdates && n.Security)
}

// fixFilter returns the State and Overdue of q, or no filter if every need of q's subject passes it anyway.
func (r *report) fixFilter(q api.NeedQuery) api.NeedQuery {
	if r.courses == nil {
		r.courses = map[string]map[entry]bool{}
		note := func(subject string, e entry) {
			if r.courses[subject] == nil {
				r.courses[subject] = map[entry]bool{}
			}
			r.courses[subject][e] = true
		}
		for _, g := range r.groups {
			for i := range g.needs {
				n := &g.needs[i]
				course := entry{state: string(n.State), overdue: n.Overdue}
				if n.Fix == needs.Update || !n.Exploited {
					note(n.Subject, course)
				}
				for _, id := range n.CVEs() {
					if !n.Urgent() { // the others are all in the CVE's item
						note(id, course)
					}
				}
			}
		}
	}
	for course := range r.courses[q.Subject] {
		if !course.matches(q) {
			return api.NeedQuery{State: q.State, Overdue: q.Overdue}
		}
	}
	return api.NeedQuery{}
}

// fixCommand returns the command that fixes a subject on the hosts that a query keeps, among those of the snapshot.
func (r *report) fixCommand(q api.NeedQuery) string {
	flags, filter := r.selectFlag(), r.fixFilter(q)
	if filter.State != "" {
		flags += " --state " + string(filter.State)
	}
	if filter.Overdue {
		flags += " --overdue"
	}
	return attention.Command("afloat fix", q.Subject, flags)
}

// selectFlag returns the flag that limits a command to the hosts of the snapshot, or "" for the whole fleet.
func (r *report) selectFlag() string {
	if r.Select == "" {
		return ""
	}
	return " --select " + attention.Quote(r.Select)
}

func uncoveredQuery(subject string) api.NeedQuery {
	return api.NeedQuery{Subject: subject, State: api.NeedState(needs.Uncovered)}
}
