package standing

import (
	"cmp"
	"slices"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/needs"
)

// maxUncovered is the limit of api.Overview.Uncovered.
const maxUncovered = 1000

// countStandings adds the hosts by standing and the blocked fixes to a summary.
func (r *report) countStandings(sum *api.NeedSummary) {
	hosts, blocked := map[api.Standing]int{}, map[[3]string]bool{}
	for _, g := range r.groups {
		hosts[g.standing] += g.hosts.Count
		for i := range g.needs {
			if n := &g.needs[i]; n.State == needs.Stuck {
				blocked[[3]string{string(n.Fix), n.Subject, n.Version}] = true
			}
		}
	}
	sum.Fine, sum.Scheduled, sum.NeedsYou = hosts[api.StandingFine], hosts[api.StandingScheduled], hosts[api.StandingNeedsYou]
	sum.BlockedFixes = len(blocked)
}

// uncovered returns the fixes that no policy or rollout takes, the most severe first.
func (r *report) uncovered() (fixes []api.UncoveredFix, omitted int) {
	all := r.collect(func(n *needs.Need) (string, bool) {
		if n.State != needs.Uncovered {
			return "", false
		}
		return string(n.Fix) + "/" + n.Subject, true
	})
	slices.SortStableFunc(all, func(a, b *item) int {
		return cmp.Or(cmp.Compare(a.gravest.Severity, b.gravest.Severity), b.hosts.Count-a.hosts.Count, cmp.Compare(a.key, b.key))
	})
	cves := r.uncoveredCVEs()
	for _, it := range all[:min(len(all), maxUncovered)] {
		n := it.gravest
		fix := api.UncoveredFix{Kind: api.NeedKind(n.Fix), Subject: n.Subject, Severity: n.Severity.String(), Hosts: it.hosts, Due: r.shown(it.due), Do: r.nextStep(n, it.first)}
		if n.Fix == needs.Update {
			fix.CVEs = distinct(cves[n.Subject])
		}
		fixes = append(fixes, fix)
	}
	return fixes, len(all) - len(fixes)
}

// uncoveredCVEs returns the CVEs of the uncovered updates by source package. They may repeat.
func (r *report) uncoveredCVEs() map[string][]string {
	cves, seen := map[string][]string{}, map[*update]bool{nil: true}
	for _, g := range r.groups {
		for i := range g.needs {
			n := &g.needs[i]
			for _, at := range n.Updates {
				u := r.lists[g.list].updates[at]
				if n.State != needs.Uncovered || seen[u] {
					continue
				}
				seen[u] = true
				for _, a := range u.advisories {
					cves[n.Subject] = append(cves[n.Subject], a.CVEs...)
				}
			}
		}
	}
	return cves
}
