package standing

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/needs"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/server/attention"
)

// item is the needs that share one line under attention.
type item struct {
	key string
	// gravest is its most severe need, on the host first.
	gravest  *needs.Need
	first    string
	hosts    api.HostSample
	ids      api.HostIDs
	subjects map[string]bool
	due      time.Time // the earliest
	// causes are those of its needs on online hosts. A need that is not blocked has the zero value.
	causes map[needs.Cause]bool
	last   *group // whose hosts were counted last
}

// collect groups the needs for which key returns true, the most severe first.
func (r *report) collect(key func(*needs.Need) (string, bool)) []*item {
	return r.collectUnder(func(n *needs.Need) []string {
		if k, wanted := key(n); wanted {
			return []string{k}
		}
		return nil
	})
}

// collectUnder is collect for needs that may belong to several items.
func (r *report) collectUnder(keys func(*needs.Need) []string) (all []*item) {
	items := map[string]*item{}
	for _, g := range r.groups {
		for i := range g.needs {
			n := &g.needs[i]
			for _, k := range keys(n) {
				it := items[k]
				if it == nil {
					it = &item{key: k, gravest: n, first: g.first, subjects: map[string]bool{}, causes: map[needs.Cause]bool{}}
					items[k], all = it, append(all, it)
				}
				if cmp.Or(cmp.Compare(n.Severity, it.gravest.Severity), cmp.Compare(g.first, it.first)) < 0 {
					it.gravest, it.first = n, g.first
				}
				if !g.Offline {
					it.causes[blockedBy(n)] = true
				}
				if it.subjects[n.Subject], it.due = true, earlier(it.due, n.Due); it.last != g {
					it.last, it.ids = g, append(it.ids, g.ids)
					addHosts(&it.hosts, g.hosts)
				}
			}
		}
	}
	slices.SortStableFunc(all, func(a, b *item) int {
		return cmp.Or(cmp.Compare(a.gravest.Severity, b.gravest.Severity), b.hosts.Count-a.hosts.Count)
	})
	return all
}

// blockedBy returns what identifies the alert about the cause of a blocked need.
func blockedBy(n *needs.Need) needs.Cause {
	switch {
	case n.Code == reason.HostPaused:
		return needs.Cause{Code: n.Code}
	case n.State != needs.Stuck:
		return needs.Cause{}
	case n.Code == reason.RolloutHeld, n.Code == reason.RolloutPaused, n.Code == reason.BadTarget && n.Rollout != "":
		return needs.Cause{Rollout: n.Rollout} // its alert has the code of the stop rule
	}
	return needs.Cause{Code: n.Code, Rollout: n.Rollout, Policy: n.Policy}
}

// fixable reports whether an online host could take one of the item's fixes now.
func (it *item) fixable() bool { return it.causes[needs.Cause{}] }

func (it *item) sortedSubjects() []string {
	return slices.Sorted(maps.Keys(it.subjects))[:min(len(it.subjects), maxUpdates)]
}

// keyOf joins the parts of a key.
func keyOf(parts ...string) string { return strings.TrimRight(strings.Join(parts, "/"), "/") }

func (it *item) names() string {
	return humanize.List(slices.Sorted(maps.Keys(it.subjects)), maxNames, len(it.subjects))
}

// remedies is names for a sentence about what hosts get: not a CVE, but its fix.
func (it *item) remedies() string {
	names := it.sortedSubjects()
	for i, name := range names {
		switch {
		case name == string(needs.Reboot), name == string(needs.Restart):
			names[i] = "a " + name
		case strings.HasPrefix(name, "CVE-"):
			names[i] = "the fix of " + name
		case strings.HasSuffix(name, ".service"):
			names[i] = "a restart of " + name
		}
	}
	return humanize.List(names, maxNames, len(it.subjects))
}

func (it *item) alert(code reason.Code, text, do string) api.Alert {
	return api.Alert{Code: string(code), Text: text, Do: do, Hosts: it.hosts, Subjects: it.sortedSubjects(), Severity: it.gravest.Severity.String(),
		Lists: api.AlertLists{Key: keyOf(string(code), it.key), Hosts: it.ids}}
}

// exploited returns an alert for each known-exploited CVE that nothing is fixing on some hosts.
func (r *report) exploited() (alerts []api.Alert) {
	urgent := func(n *needs.Need) []string {
		if !n.Urgent() {
			return nil
		}
		return n.CVEs()
	}
	for _, it := range r.collectUnder(urgent) {
		id := it.key
		a := it.alert(reason.CVEExploited, fmt.Sprintf("%s is known to be exploited: nothing is fixing it on %s", id, someHosts(it.hosts)), attention.Command("afloat need list", id, ""))
		a.Subject, a.Lists.Needs.Subject = id, id
		a.Subjects, a.Lists.Late = []string{id}, a.Subjects // its packages are named as if they were overdue
		if it.fixable() {
			a.Step, a.Do, a.Lists.Fix = api.StepFix, r.fixCommand(uncoveredQuery(id)), r.fixFilter(uncoveredQuery(id))
		} else if it.gravest.Code == reason.HostPaused {
			a.Text, a.Host, a.Do = a.Text+"; "+it.first+" is paused", it.first, r.nextStep(it.gravest, it.first)
		} else if len(it.causes) == 1 {
			c := slices.Collect(maps.Keys(it.causes))[0]
			a.Lists.Cause = api.AlertCause{Code: string(c.Code), Rollout: c.Rollout, Policy: c.Policy}
		}
		alerts = append(alerts, a)
	}
	return limited(alerts, 2*maxItems, "known-exploited CVEs", "afloat need list")
}

// stuckFixes returns an alert for each cause that keeps hosts from a live patch, a reboot or a restart.
// A cause that has an alert already gets no second one.
func (r *report) stuckFixes(others []api.Alert) (alerts []api.Alert) {
	for _, it := range r.collect(func(n *needs.Need) (string, bool) {
		return causeKey(n), n.Fix != needs.Update && n.State == needs.Stuck && n.Attention && !n.Urgent()
	}) {
		n := it.gravest
		if alertFor(others, n) >= 0 {
			continue
		}
		a := it.alert(n.Code, fmt.Sprintf("%s cannot get %s: %s", someHosts(it.hosts), it.remedies(), state.FirstLine(n.Detail)), r.nextStep(n, it.first))
		if a.Rollout = n.Rollout; n.Code != reason.BadTarget && n.Policy == "" {
			a.Host = it.first
		}
		alerts = append(alerts, a)
	}
	return limited(alerts, 2*maxItems, "stuck live patches, reboots and restarts", "afloat need list --state blocked")
}

func causeKey(n *needs.Need) string {
	if n.State != needs.Stuck {
		return string(n.State)
	}
	return keyOf(string(n.Code), n.Rollout, n.Policy)
}

// alertFor returns the index of the alert about the cause of a blocked need, or -1.
func alertFor(alerts []api.Alert, n *needs.Need) int {
	for i := range alerts {
		a := &alerts[i]
		switch {
		case n.State != needs.Stuck, a.Lists.Omitted != nil:
		case n.Code == reason.PackageUnproven && !strings.HasSuffix(a.Lists.Key, "/"+detailKey(n.Detail)):
		case a.Held != nil && a.Rollout == n.Rollout && (n.Code == reason.RolloutHeld || n.Code == reason.RolloutPaused),
			a.Code == string(n.Code) && (a.Rollout == "" || a.Rollout == n.Rollout) && (a.Policy == "" || a.Policy == n.Policy):
			return i
		}
	}
	return -1
}

// addOverdue adds the needs that are past their deadline to the alert about their cause, or else to one
// for their cause and kind.
func (r *report) addOverdue(alerts []api.Alert) []api.Alert {
	var own []api.Alert
	for _, it := range r.collect(func(n *needs.Need) (string, bool) {
		if !n.Overdue {
			return "", false
		}
		if i := alertFor(alerts, n); i >= 0 {
			return strconv.Itoa(i), true
		}
		return keyOf(string(n.Fix), causeKey(n)), true
	}) {
		n := it.gravest
		late := fmt.Sprintf("%s %s past the deadline for %s (%s)", someHosts(it.hosts), humanize.Plural(it.hosts.Count, "is", "are"), it.names(), n.Severity)
		if days := r.fleet.Now.Sub(it.due).Truncate(24 * time.Hour); days > 0 {
			late += ", by up to " + humanize.Duration(days)
		}
		if i := alertFor(alerts, n); i >= 0 {
			a := &alerts[i]
			a.Text, a.Overdue, a.Severity, a.Lists.Overdue = a.Text+"; "+late, it.hosts, n.Severity.String(), it.ids
			a.Lists.Late = it.sortedSubjects()
			continue
		}
		code := reason.FixOverdue
		if n.Fix == needs.Update {
			code = reason.SecurityUpdateOverdue
		}
		a := it.alert(code, late+": "+state.FirstLine(n.Detail), fmt.Sprintf("afloat need list --overdue --kind %s --state %s", n.Fix, n.State))
		a.Overdue, a.Lists.Needs = it.hosts, api.NeedQuery{Overdue: true, Kind: api.NeedKind(n.Fix), State: api.NeedState(n.State)}
		if it.fixable() && n.State != needs.InProgress {
			late := api.NeedQuery{Subject: n.Subject, State: api.NeedState(n.State), Overdue: true}
			a.Step, a.Or, a.Lists.Fix = api.StepFix, []string{r.fixCommand(late)}, api.NeedQuery{State: late.State, Overdue: true}
		}
		own = append(own, a)
	}
	return append(alerts, limited(own, 2*maxItems, "missed deadlines", "afloat need list --overdue")...)
}
