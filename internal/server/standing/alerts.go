package standing

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/needs"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/server/attention"
)

// maxItems is how many alerts one kind of cause may have. Hosts can invent any number of codes.
const maxItems = 10

// An alert offers to accept at most maxAccepts packages, with acceptFlags.
const maxAccepts, acceptFlags = 3, " --until 30d --reason WHY"

// Summarize adds the counts of updates and needs to an overview. It also adds an alert for each cause that
// requires an operator, unless the overview has one.
func (s *Snapshot) Summarize(n *api.Overview) {
	r := s.evaluate(api.UpdateQuery{})
	others := len(n.Needs)
	alerts := slices.Concat(n.Needs, r.exploited())
	alerts = append(alerts, r.stuckUpdates()...)
	alerts = append(alerts, slices.Concat(r.unofferedFixes(), r.unknownLists(), r.concerns())...)
	for _, w := range r.advisoryWarnings() {
		if reason.Code(w.Code) == reason.StaleAdvisoryData {
			alerts = append(alerts, w)
		}
	}
	alerts = r.addOverdue(append(alerts, r.stuckFixes(alerts)...))
	for i := others; i < len(alerts); i++ {
		alerts[i].Lists.OfNeeds = true
	}
	n.Updates, n.Patching, n.Needs = r.summary(nil), r.needSummary(), alerts
	n.Uncovered, n.UncoveredOmitted = r.uncovered()
}

// limited returns at most limit alerts, and one more that stands for the rest. about completes "3 more items about".
func limited(alerts []api.Alert, limit int, about, do string) []api.Alert {
	if len(alerts) <= limit+1 { // a single one is as short as its replacement
		return alerts
	}
	rest := alerts[limit:]
	return append(alerts[:limit:limit], api.Alert{Code: rest[0].Code, Severity: rest[0].Severity, Do: do,
		Text: fmt.Sprintf("%d more items about %s", len(rest), about), Lists: api.AlertLists{Key: about, Omitted: rest}})
}

// stuckUpdates returns an alert for each cause that keeps hosts from updates.
func (r *report) stuckUpdates() (alerts []api.Alert) {
	var kinds []needs.Kind
	byKind := map[needs.Kind][]api.Alert{}
	for _, o := range r.obstacles() {
		kind := needs.KindOf(o.Code)
		if byKind[kind] == nil {
			kinds = append(kinds, kind)
		}
		byKind[kind] = append(byKind[kind], r.alertOf(o))
	}
	for _, kind := range kinds {
		alerts = append(alerts, limited(byKind[kind], maxItems, fmt.Sprintf("updates that are marked as %s", kind), "afloat updates --security")...)
	}
	return alerts
}

// order has the kinds of cause that need attention, the most serious first.
var order = []needs.Kind{needs.Blocked, needs.Failed, needs.LeftOut, needs.SetAside, needs.Skipped, needs.Suspended}

// detailKey ends the key of an alert whose code has several causes.
func detailKey(detail string) string { return fmt.Sprintf("%x", crc32.ChecksumIEEE([]byte(detail))) }

// obstacles merges the causes that need attention over all groups.
func (r *report) obstacles() (all []*obstacle) {
	merged := map[needs.Cause]*obstacle{}
	add := func(g *group, from *obstacle, counted map[*obstacle]bool) {
		key := needs.Cause{Code: from.Code, Policy: from.Policy}
		switch needs.KindOf(from.Code) {
		case needs.Blocked: // one rollout can block updates for different reasons
			key.Rollout, key.Detail = from.Rollout, detailKey(from.Detail)
		case needs.LeftOut:
			if from.Code == reason.PackageUnproven {
				key.Detail = detailKey(from.Detail)
			}
		case needs.Failed:
			key.Rollout, key.OwnBlock, key.Retried = from.Rollout, from.OwnBlock, from.Retried
			if from.Retried {
				key.Detail = string(verdict.Suspected)
			}
		case needs.SetAside:
			if from.Policy == "" { // otherwise the checks of that policy are the cause
				key.Detail = string(g.Aside.Code)
			}
		}
		o := merged[key]
		if o == nil {
			o = newObstacle(from.Cause)
			o.down = key.Detail == string(reason.RuleHostDown)
			o.key = keyOf("updates", string(key.Code), key.Rollout, key.Policy, key.Detail)
			merged[key], all = o, append(all, o)
		}
		if o.first == "" || g.first < o.first {
			o.Cause, o.first = from.Cause, g.first
		}
		o.severity = min(o.severity, from.severity)
		for release := range from.releases {
			o.releases[release] = true
		}
		if !counted[o] {
			counted[o] = true
			addHosts(&o.hosts, g.hosts)
			o.ids = append(o.ids, g.ids)
		}
	}
	for _, g := range r.groups {
		counted := map[*obstacle]bool{}
		for _, o := range g.obstacles {
			if o.Attention {
				add(g, o, counted)
			}
		}
	}
	rank := func(o *obstacle) int { return slices.Index(order, needs.KindOf(o.Code)) }
	slices.SortStableFunc(all, func(a, b *obstacle) int { return cmp.Or(rank(a)-rank(b), b.hosts.Count-a.hosts.Count) })
	return all
}

func (r *report) alertOf(o *obstacle) api.Alert {
	a := api.Alert{Code: string(o.Code), Hosts: o.hosts, Updates: o.updates(), Host: o.first, Severity: o.severity.String(), Do: attention.Command("afloat host explain", o.first, "")}
	a.Lists = api.AlertLists{Key: o.key, Hosts: o.ids}
	n, hosts, detail := len(o.releases), someHosts(o.hosts), strings.TrimSuffix(state.FirstLine(o.Detail), ".")
	updates := humanize.List(a.Updates, maxNames, n)
	security := humanize.Count(n, "security update")
	if o.hosts.Count > 1 && needs.KindOf(o.Code) != needs.Blocked {
		detail = o.first + ": " + detail
	}
	switch needs.KindOf(o.Code) {
	case needs.Blocked:
		a.Host, a.Rollout, a.Do = "", o.Rollout, r.evidence(o.Rollout)
		a.Text = fmt.Sprintf("%s %s blocked %s: %s, needed on %s; %s", security, humanize.Plural(n, "is", "are"), state.Bad{Rollout: o.Rollout}.Origin(), updates, hosts, detail)
		if !o.Retried {
			a.Text += "; wait for a newer version, exclude it, unblock it, or accept that the hosts lack it"
		}
		a.Step, a.Or = api.StepUnblock, []string{r.fleet.Blocks.AllowCommand(o.Rollout, slices.Collect(maps.Keys(o.releases))...)}
		if a.Or[0] != state.AllowCommand(o.Rollout) { // a set that is blocked as a whole has no other name than its rollout
			a.Subjects = a.Updates
		}
		for _, update := range a.Updates[:min(len(a.Updates), maxAccepts)] {
			if source := packages.Release(update).Source(); !o.Retried {
				a.Or = append(a.Or, attention.Command("afloat need accept", source, acceptFlags))
			}
		}
	case needs.Failed:
		a.Text = fmt.Sprintf("%s failed on %s: %s; %s", security, hosts, updates, detail)
		if o.OwnBlock { // the detail has the agent's command, and the server has none
			break
		}
		if !o.Retried {
			a.Text += "; to try again, clear the host's failure"
		}
		a.Step, a.Or = api.StepRelease, []string{attention.Command("afloat host release", o.first, " --reason repaired")}
		if r.rollouts[o.Rollout] {
			a.Rollout, a.Do = o.Rollout, r.evidence(o.Rollout)
		}
	case needs.LeftOut:
		a.Text = fmt.Sprintf("%s cannot be installed on %s: %s; %s", humanize.Count(n, "update"), hosts, updates, detail)
	case needs.SetAside:
		what := "rollouts skip " + hosts + " for now"
		if o.down {
			what = hosts + " went down during a change"
		}
		a.Text = strings.TrimSuffix(fmt.Sprintf("%s: %s; missing: %s", what, detail, updates), "; missing: ")
	case needs.Skipped:
		a.Text = strings.TrimSuffix(fmt.Sprintf("a package policy cannot update %s: %s; missing: %s", hosts, detail, updates), "; missing: ")
	case needs.Suspended:
		a.Host, a.Policy, a.Step, a.Do = "", o.Policy, api.StepResumePolicy, "afloat policy resume "+o.Policy
		a.Text = fmt.Sprintf("policy %s is suspended: %s pending on %s: %s", o.Policy, security, hosts, updates)
	}
	return a
}

// evidence returns the command that shows why updates failed in a rollout.
func (r *report) evidence(rollout string) string {
	if r.rollouts[rollout] {
		return "afloat rollout evidence " + rollout
	}
	return "afloat rollout status " + rollout
}

func someHosts(hosts api.HostSample) string {
	if hosts.Count == 1 {
		return hosts.Names[0]
	}
	return fmt.Sprintf("%d hosts (%s)", hosts.Count, humanize.List(hosts.Names, 3, hosts.Count))
}

// listFault reports whether the unknown list of host i needs attention. In a fleet that only takes
// live patches none does, and a host without a package manager matters only to a policy that selects it.
func (r *report) listFault(i int) bool {
	u, g := &r.hosts[i].Unknown, r.groupOf[i]
	if !u.Lasting || g.Pause != nil || needs.IsConcern(u.Code) || g.HostCause(true).Code == reason.UnsupportedAction {
		return false
	}
	return u.Reported && (r.inUse || r.hasPolicies) || slices.ContainsFunc(g.Policies, (*needs.Policy).Runs)
}

// unknownLists returns an alert for each reason why lists of updates are unknown.
func (r *report) unknownLists() (alerts []api.Alert) {
	for _, kind := range []struct {
		code   reason.Code
		format string
	}{
		{reason.StaleUpdateList, "the package lists of %s are stale, so pending updates are unknown: %s"},
		{reason.EmptyUpdateList, "the package lists of %s are empty, so pending updates are unknown: %s"},
		{reason.NoUpdateList, "the pending updates of %s are unknown: %s"},
	} {
		var hosts api.HostSample
		var ids []string
		var first *host
		for i := range r.hosts {
			h := &r.hosts[i]
			code := h.Unknown.Code
			if code != reason.StaleUpdateList && code != reason.EmptyUpdateList {
				code = reason.NoUpdateList
			}
			if code != kind.code || !r.listFault(i) {
				continue
			}
			ids = append(ids, string(h.id))
			if addHost(&hosts, h.name); first == nil || h.name < first.name {
				first = h
			}
		}
		if first != nil {
			alerts = append(alerts, api.Alert{Code: string(kind.code), Text: fmt.Sprintf(kind.format, someHosts(hosts), state.FirstLine(first.Unknown.Detail)),
				Do: attention.Command("afloat host explain", first.name, ""), Host: first.name, Hosts: hosts, Lists: api.AlertLists{Key: string(kind.code), Hosts: api.HostIDs{ids}}})
		}
	}
	return alerts
}

// Explain adds the condition and the needs of the snapshot's first host to its explanation. It returns the causes that need attention.
func (s *Snapshot) Explain(e *api.Explanation) (causes []api.Cause) {
	if len(s.hosts) == 0 {
		return nil
	}
	if s.Select = "host=" + string(s.hosts[0].id); fleet.PlainName(s.hosts[0].labels["name"]) {
		s.Select = "name=" + s.hosts[0].labels["name"]
	}
	r := s.evaluate(api.UpdateQuery{})
	e.Host.Condition, e.Unknown, e.Needs = r.groups[0].condition(), s.hosts[0].Unknown.Detail, r.listNeeds(api.NeedQuery{})
	e.Host.Standing = r.groups[0].standing
	for _, stale := range r.groups[0].StaleServices() {
		e.StaleServices = append(e.StaleServices, api.StaleService{Unit: stale.Unit, Cause: string(stale.Stale), By: stale.StaleBy, Code: string(stale.Code)})
	}
	for _, o := range r.obstacles() {
		text := o.Detail
		if n := len(o.releases); n > 0 {
			text = fmt.Sprintf("the host lacks %s (%s): %s", humanize.List(o.updates(), maxNames, n), needs.KindOf(o.Code), o.Detail)
		}
		causes = append(causes, api.Cause{Code: string(o.Code), Text: text})
	}
	for _, n := range r.groups[0].needs {
		if n.Code == reason.FixNotOffered && n.Attention {
			causes = append(causes, api.Cause{Code: string(n.Code), Text: n.Detail})
		}
	}
	causes = append(causes, r.groups[0].blockedInstalled()...)
	for _, c := range r.groups[0].Concerns() {
		causes = append(causes, api.Cause{Code: string(c.Code), Text: c.Detail})
	}
	if u := s.hosts[0].Unknown; u.Reported && !needs.IsConcern(u.Code) || r.listFault(0) {
		causes = append(causes, api.Cause{Code: string(u.Code), Text: "the host's pending updates are unknown: " + u.Detail})
	}
	return causes
}
