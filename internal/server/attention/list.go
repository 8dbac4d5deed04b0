package attention

import (
	"slices"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/history"
)

// Needs are the fixes that hosts lack: a standing.Snapshot.
type Needs interface {
	Summarize(*api.Overview)
}

// Complete adds the needs to the alerts of an overview, orders them by risk, and groups them into items.
func Complete(n *api.Overview, lacking Needs) {
	lacking.Summarize(n)
	if n.Needs == nil {
		n.Needs = []api.Alert{}
	}
	slices.SortStableFunc(n.Needs, func(a, b api.Alert) int { return RiskOf(&a) - RiskOf(&b) })
	n.Items = Items(n.Needs)
}

// OfNeeds returns the list as it is without any other alert. The channels of release 0.3.0 get it, so
// that a need is sent even if a held rollout explains it.
func OfNeeds(lacking Needs) []api.Alert {
	var n api.Overview
	Complete(&n, lacking)
	return n.Needs
}

// RiskOf ranks an alert. A lower number is a greater risk.
func RiskOf(a *api.Alert) int {
	const urgencies = 4
	switch k := KindOf(a); {
	case a.Lists.Omitted != nil:
		return RiskOf(&a.Lists.Omitted[0])
	case k.urgency > 0 && (a.Held != nil || k.Name != RolloutHeld && k.Name != reason.RolloutPaused):
		return k.urgency
	case a.Overdue.Count > 0:
		return urgencies + int(history.SeverityOf(a.Severity))
	}
	return urgencies + history.Severities + int(history.SeverityOf(a.Severity))
}

// Gravest returns the alert that stands for an item in metrics and in Alertmanager: the first of its greatest severity.
// An alert of needs loses a tie, because needs have alerts and metrics of their own.
func Gravest(item *api.Item) *api.Alert {
	rank := func(a *api.Alert) int {
		n := 2 * slices.Index(severities, KindOf(a).Severity)
		if a.Lists.OfNeeds {
			n++
		}
		return n
	}
	gravest := &item.Alert
	for i := range item.Related {
		if a := &item.Related[i]; rank(a) < rank(gravest) {
			gravest = a
		}
	}
	return gravest
}

// Count returns the number of items by the name of their kind.
func Count(items []api.Item) map[reason.Code]int {
	counts := map[reason.Code]int{}
	for i := range items {
		counts[KindOf(Gravest(&items[i])).Name]++
	}
	return counts
}
