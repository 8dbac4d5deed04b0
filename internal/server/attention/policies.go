package attention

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
)

// OfPolicies returns the alerts of unattended patching: unusable feeds, overdue CVEs, and policies that are stuck or wait after a revert.
func OfPolicies(s *state.State, v *inventory.Inventory, now time.Time) (alerts []api.Alert) {
	const named = 3
	for _, name := range slices.Sorted(maps.Keys(v.Feeds)) {
		if why := v.FeedTrouble(name, now); why != "" {
			alerts = append(alerts, New(reason.FeedUnusable, "", why+"; it starts no rollout, and hosts keep their patches"))
		} else if failing := v.Feeds[name].Failing; failing != "" {
			alerts = append(alerts, New(reason.FeedPublisherFailing, "", fmt.Sprintf("the publisher of feed %s is failing: %s", name, failing)))
		}
	}
	add := func(policy string, a api.Alert) {
		a.Policy = policy
		alerts = append(alerts, a)
	}
	names := slices.Sorted(maps.Keys(s.Standing))
	for _, name := range names {
		p := s.Standing[name]
		var overdue []string
		for _, id := range p.Overdue(v.Wall(now)) {
			overdue = append(overdue, string(id))
		}
		if n := len(overdue); n > 0 {
			a := New(reason.CVEOverdue, overdue[0], fmt.Sprintf("policy %s has %s open past the deadline: %s", name, humanize.Count(n, "severe CVE"), humanize.List(overdue, named, n)))
			a.Subjects = overdue[:min(n, maxAlertUpdates)]
			add(name, a)
		}
		if p.Outcome.Code == reason.AwaitingBundle {
			add(name, New(reason.AwaitingBundle, name, fmt.Sprintf("policy %s: %s", name, p.Outcome.Reason)))
		}
	}
	for _, name := range names {
		if last := s.Standing[name].Outcome; last.Kind == state.Stuck {
			add(name, New(reason.PolicyStuck, name, fmt.Sprintf("policy %s is stuck: %s", name, last.Reason)))
		}
	}
	return alerts
}
