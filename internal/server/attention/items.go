package attention

import (
	"cmp"
	"slices"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/needs"
)

// isHostFault reports whether a code is that of a fault which keeps a host from every fix.
func isHostFault(code string) bool {
	k, _ := kindNamed(reason.Code(code))
	return k.follows&hostFault != 0
}

// Items groups alerts, so that one cause is one item, and so are the troubles of one host. Each alert
// is in exactly one item, and an item has the position of its first alert.
func Items(alerts []api.Alert) (items []api.Item) {
	g := newGrouping(alerts)
	for _, causeOf := range []func(int) int{g.byCause, g.byRollout, g.byFaultyHosts, g.byAwaitedHosts, g.bySubject, g.byOnlyHost} {
		for i := range alerts {
			if g.parent[i] != i || alerts[i].Lists.Omitted != nil {
				continue
			}
			if cause := causeOf(i); cause >= 0 {
				g.parent[i] = g.lead(cause)
			}
		}
	}
	places := map[int]int{}
	for i, a := range alerts {
		lead := g.lead(i)
		at, known := places[lead]
		if !known {
			at = len(items)
			places[lead], items = at, append(items, api.Item{Alert: alerts[lead]})
		}
		if i != lead {
			items[at].Related = append(items[at].Related, a)
		}
	}
	return items
}

// grouping is a forest of alerts. Each of its "by" methods returns the index of the alert under
// which alert i belongs, or -1.
type grouping struct {
	alerts []api.Alert
	parent []int
	// faultOf has, by host ID, the alert about the host's first fault in the table.
	faultOf map[string]int
}

func newGrouping(alerts []api.Alert) *grouping {
	g := &grouping{alerts: alerts, parent: make([]int, len(alerts)), faultOf: map[string]int{}}
	for i := range g.parent {
		g.parent[i] = i
	}
	for _, k := range slices.Backward(kinds) {
		for i := range alerts {
			if k.follows&hostFault == 0 || reason.Code(alerts[i].Code) != k.Name {
				continue
			}
			for _, id := range slices.Concat(hostsBehind(&alerts[i])...) {
				g.faultOf[id] = i
			}
		}
	}
	return g
}

func (g *grouping) lead(i int) int {
	for g.parent[i] != i {
		i = g.parent[i]
	}
	return i
}

// find returns the first alert that matches and is not in the item of alert i, or -1.
func (g *grouping) find(i int, matches func(*api.Alert) bool) int {
	for j := range g.alerts {
		if a := &g.alerts[j]; a.Lists.Omitted == nil && g.lead(j) != i && matches(a) {
			return j
		}
	}
	return -1
}

// byCause finds the cause that an alert states itself.
func (g *grouping) byCause(i int) int {
	c := g.alerts[i].Lists.Cause
	if c.Code+c.Rollout == "" || isHostFault(c.Code) {
		return -1
	}
	return g.find(i, func(a *api.Alert) bool {
		if c.Code == "" {
			return a.Rollout == c.Rollout && (aboutRollout(a) || isBlock(a))
		}
		return a.Code == c.Code && cmp.Or(a.Rollout, c.Rollout) == c.Rollout && cmp.Or(a.Policy, c.Policy) == c.Policy
	})
}

// byRollout puts what a rollout has blocked or left undone under its hold, revert or stall.
func (g *grouping) byRollout(i int) int {
	own := &g.alerts[i]
	if own.Rollout == "" || own.Held != nil {
		return -1
	}
	return g.find(i, func(a *api.Alert) bool { return a.Rollout == own.Rollout && aboutRollout(a) })
}

// aboutRollout reports whether an alert is about the state of a rollout, and not about some hosts' needs.
func aboutRollout(a *api.Alert) bool { return a.Rollout != "" && a.Lists.Key == "" }

func isBlock(a *api.Alert) bool {
	return reason.Code(a.Code) == reason.PackageBlocked || reason.Code(a.Code) == reason.BadTarget
}

// byFaultyHosts finds a fault if every host of an alert has one. One working host makes it a matter of its own.
func (g *grouping) byFaultyHosts(i int) int {
	fault := -1
	for _, ids := range hostsBehind(&g.alerts[i]) {
		for _, id := range ids {
			at, faulty := g.faultOf[id]
			if !faulty || at == i {
				return -1
			}
			if fault < 0 || at < fault {
				fault = at
			}
		}
	}
	return fault
}

// byAwaitedHosts finds the alert that says why all hosts that a rollout or a policy waits for take no change.
func (g *grouping) byAwaitedHosts(i int) int {
	awaited := slices.Concat(g.alerts[i].Lists.Cause.Hosts...)
	if len(awaited) == 0 || g.alerts[i].Host != "" {
		return -1
	}
	slices.Sort(awaited)
	return g.find(i, func(a *api.Alert) bool {
		if a.Host == "" || needs.IsConcern(reason.Code(a.Code)) {
			return false
		}
		missing := len(awaited)
		for _, id := range slices.Concat(a.Lists.Hosts...) {
			if _, found := slices.BinarySearch(awaited, id); found {
				missing--
			}
		}
		return missing == 0
	})
}

// bySubject puts a missed deadline under another alert if others already name each of its fixes.
func (g *grouping) bySubject(i int) int {
	own, first := &g.alerts[i], -1
	code := reason.Code(own.Code)
	if KindOf(own).follows&sameFix == 0 || len(own.Subjects) >= maxAlertUpdates {
		return -1
	}
	for _, subject := range slices.Backward(own.Subjects) {
		first = g.find(i, func(a *api.Alert) bool {
			// The needs of one subject may have different causes on different hosts. The other two codes cover them all.
			wholeFleet := code == reason.CVEOverdue || reason.Code(a.Code) == reason.CVEExploited
			return wholeFleet && (slices.Contains(a.Subjects, subject) || slices.Contains(a.Lists.Late, subject))
		})
		if first < 0 {
			break
		}
	}
	return first
}

// byOnlyHost puts the alerts about one and the same host under the first of them.
func (g *grouping) byOnlyHost(i int) int {
	id := onlyHost(&g.alerts[i])
	if id == "" {
		return -1
	}
	if j := g.find(i, func(a *api.Alert) bool { return onlyHost(a) == id }); j < i {
		return j
	}
	return -1
}

func onlyHost(a *api.Alert) string {
	if all := hostsBehind(a); len(all) == 1 && len(all[0]) == 1 {
		return all[0][0]
	}
	return ""
}

func hostsBehind(a *api.Alert) api.HostIDs {
	if a.Lists.Cause.Hosts != nil {
		return a.Lists.Cause.Hosts
	}
	return a.Lists.Hosts
}
