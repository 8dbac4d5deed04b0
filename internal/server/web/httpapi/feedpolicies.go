package httpapi

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/cve"
)

// feedNeeds returns the alerts of unattended patching: unusable feeds, overdue CVEs, and policies that wait after a revert.
func feedNeeds(s *state.State, v *inventory.Inventory, now time.Time) (needs []api.Alert) {
	const named = 3
	for _, name := range slices.Sorted(maps.Keys(v.Feeds)) {
		if why := v.FeedTrouble(name, now); why != "" {
			needs = append(needs, api.Alert{Code: string(reason.FeedUnusable), Text: why + "; it starts no rollout, and hosts keep their patches", Do: "afloat feed list"})
		} else if failing := v.Feeds[name].Failing; failing != "" {
			needs = append(needs, api.Alert{Code: string(reason.FeedPublisherFailing), Text: fmt.Sprintf("the publisher of feed %s is failing: %s", name, failing), Do: "afloat feed list"})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.Standing)) {
		p := s.Standing[name]
		var overdue []string
		for _, id := range p.Overdue(v.Wall(now)) {
			overdue = append(overdue, string(id))
		}
		if n := len(overdue); n > 0 {
			needs = append(needs, api.Alert{Code: string(reason.CVEOverdue), Do: "afloat cve explain " + overdue[0],
				Text: fmt.Sprintf("policy %s has %s open past the deadline: %s", name, humanize.Count(n, "severe CVE"), humanize.List(overdue, named, n))})
		}
		if p.Outcome.Code == reason.AwaitingBundle {
			needs = append(needs, api.Alert{Code: string(reason.AwaitingBundle), Text: fmt.Sprintf("policy %s: %s", name, p.Outcome.Reason), Do: "afloat policy show " + name})
		}
	}
	return needs
}

// overdueCVEs counts the CVEs that are open past the deadline of any policy.
func overdueCVEs(s *state.State, wall time.Time) int {
	all := map[cve.ID]bool{}
	for _, p := range s.Standing {
		for _, id := range p.Overdue(wall) {
			all[id] = true
		}
	}
	return len(all)
}
