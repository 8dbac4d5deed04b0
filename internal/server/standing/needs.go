package standing

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"slices"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/history"
	"github.com/afloat-project/afloat/internal/engine/needs"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/attention"
)

// maxNeeds limits the entries of a list of needs.
const maxNeeds = 10_000

// Verdict is the answer for one host. Hosts in the same situation share Needs, whose times are those of the oldest.
type Verdict struct {
	ID                        fleet.HostID
	Condition                 api.Condition
	Needs                     []needs.Need
	NeedsReboot, NeedsRestart bool
	Standing                  api.Standing
}

// Verdicts returns the answer for each host, in the order in which they were added.
func (s *Snapshot) Verdicts() []Verdict {
	r, out := s.evaluate(api.UpdateQuery{}), make([]Verdict, len(s.hosts))
	for i, g := range r.groupOf {
		out[i] = Verdict{s.hosts[i].id, g.condition(), g.needs, g.NeedsReboot, g.NeedsRestart, g.standing}
	}
	return out
}

func (g *group) condition() api.Condition {
	return api.Condition(needs.ConditionOf(g.Unknown, g.needs))
}

func (r *report) needSummary() api.NeedSummary {
	sum := api.NeedSummary{States: map[api.NeedState]int{}}
	for _, s := range api.NeedStates() {
		sum.States[s] = 0
	}
	conditions := map[api.Condition]int{}
	for _, g := range r.groups {
		conditions[g.condition()] += g.hosts.Count
		for i := range g.needs {
			sum.States[api.NeedState(g.needs[i].State)] += g.hosts.Count
			switch g.needs[i].Code {
			case reason.PackageExcluded:
				sum.Excluded += g.hosts.Count
			case reason.PackageHeld:
				sum.Held += g.hosts.Count
			}
		}
		if slices.ContainsFunc(g.needs, func(n needs.Need) bool { return n.Overdue }) {
			addHosts(&sum.Overdue, g.hosts)
		}
	}
	sum.UpToDate, sum.InNeed, sum.Unknown = conditions[api.ConditionUpToDate], conditions[api.ConditionInNeed], conditions[api.ConditionUnknown]
	r.countStandings(&sum)
	return sum
}

// Needs answers a query, whose Select was applied by Add.
func (s *Snapshot) Needs(q api.NeedQuery) api.NeedReport {
	r := s.evaluate(api.UpdateQuery{})
	all := r.listNeeds(q)
	return api.NeedReport{Summary: r.needSummary(), Needs: all[:min(len(all), maxNeeds)], Omitted: max(0, len(all)-maxNeeds)}
}

// entry is what the needs in one entry of a list have in common.
type entry struct {
	kind, state, code, subject, version, rollout, policy string
	overdue                                              bool
	next                                                 int64
}

func entryOf(n *needs.Need) entry {
	return entry{string(n.Fix), string(n.State), string(n.Code), n.Subject, n.Version, n.Rollout, n.Policy, n.Overdue, n.Next.Unix()}
}

func (e entry) id() string {
	h := fnv.New64a()
	fmt.Fprintf(h, "%#v", e)
	return fmt.Sprintf("%x", h.Sum64())
}

// EntryID tells an entry of a list of needs from the others.
func EntryID(n api.Need) string { return shownEntry(&n).id() }

func shownEntry(n *api.Need) entry {
	return entry{string(n.Kind), string(n.State), n.Code, n.Subject, n.Version, n.Rollout, n.Policy, n.Overdue, n.Next.Unix()}
}

// Filter returns the entries of a whole list of needs that a query keeps. It ignores Select and Subject.
func Filter(all []api.Need, q api.NeedQuery) []api.Need {
	return slices.DeleteFunc(slices.Clone(all), func(n api.Need) bool { return !shownEntry(&n).matches(q) })
}

// InEntry returns a function that reports whether one of a host's needs has a subject, and the EntryID id
// unless that is "". The function is not safe for concurrent use.
func InEntry(subject, id string) func([]needs.Need) bool {
	known := map[*needs.Need]bool{} // hosts in the same situation share their needs
	return func(all []needs.Need) bool {
		if len(all) == 0 {
			return false
		}
		in, seen := known[&all[0]]
		if !seen {
			in = slices.ContainsFunc(all, func(n needs.Need) bool { return n.Subject == subject && (id == "" || entryOf(&n).id() == id) })
			known[&all[0]] = in
		}
		return in
	}
}

// listNeeds merges the needs that have the same fix and course, the greatest risk first.
func (r *report) listNeeds(q api.NeedQuery) []api.Need {
	rows, places := []api.Need{}, map[entry]int{}
	for _, g := range r.groups {
		for i := range g.needs {
			n := &g.needs[i]
			k := entryOf(n)
			if !k.matches(q) || q.Subject != "" && !g.Names(n, q.Subject) {
				continue
			}
			at, known := places[k]
			if !known {
				at, places[k], rows = len(rows), len(rows), append(rows, r.showNeed(n, g.first))
			}
			row := &rows[at]
			if n.Security && (row.Severity == "" || n.Severity < history.SeverityOf(row.Severity)) {
				row.Severity = n.Severity.String()
			}
			row.Exploited, row.Listener = row.Exploited || n.Exploited, cmp.Or(row.Listener, n.Listener)
			for _, a := range n.Unoffered {
				row.UnofferedCVEs = append(row.UnofferedCVEs, a.CVEs...)
			}
			row.ExploitedCVEs, row.UnofferedCVEs = distinct(append(row.ExploitedCVEs, n.ExploitedCVEs...)), distinct(row.UnofferedCVEs)
			row.Since, row.Due = earlier(row.Since, r.shown(n.Since)), earlier(row.Due, r.shown(n.Due))
			addHosts(&row.Hosts, g.hosts)
		}
	}
	slices.SortFunc(rows, func(a, b api.Need) int {
		return cmp.Or(risk(a)-risk(b), b.Hosts.Count-a.Hosts.Count, cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Hosts.Names[0], b.Hosts.Names[0]))
	})
	return rows
}

func (e entry) matches(q api.NeedQuery) bool {
	return (q.State == "" || string(q.State) == e.state) && (q.Kind == "" || string(q.Kind) == e.kind) && (!q.Overdue || e.overdue)
}

// risk ranks a need, with 0 for the greatest.
func risk(n api.Need) (rank int) {
	for _, graver := range [...]bool{n.State != api.NeedAccepted, n.Exploited, n.Overdue, n.Severity != ""} {
		if rank *= 2; !graver {
			rank++
		}
	}
	rank = 2 * (rank*history.Severities + int(history.SeverityOf(n.Severity)))
	if n.Listener == "" {
		rank++
	}
	return rank
}

func (r *report) showNeed(n *needs.Need, host string) api.Need {
	out := api.Need{Kind: api.NeedKind(n.Fix), Subject: n.Subject, Version: n.Version, Exploited: n.Exploited, State: api.NeedState(n.State), Code: string(n.Code),
		Detail: state.FirstLine(n.Detail), Do: r.nextStep(n, host), Rollout: n.Rollout, Policy: n.Policy, Overdue: n.Overdue, Origin: n.Origin.Name}
	if n.Origin.Name != "" && !n.Security {
		out.Severity = history.Unrated.String()
	}
	if out.Detail == "" {
		out.Detail = out.Code
	}
	switch {
	case n.Next.IsZero():
	case n.State == needs.Accepted:
		out.Next, out.Detail = n.Next.UTC(), out.Detail+"; until "+humanize.Time(n.Next.UTC())
	default:
		out.Next, out.Detail = n.Next.UTC(), out.Detail+"; next run: "+humanize.Time(n.Next.UTC())
	}
	return out
}

// nextStep returns a command that can be pasted into a shell.
func (r *report) nextStep(n *needs.Need, host string) string {
	switch {
	case n.Code == reason.NeedAccepted:
		return "afloat need accepted"
	case n.Code == reason.HostPaused:
		return attention.Command("afloat host resume", host, "")
	case n.Code == reason.FixNotOffered && n.AwaitsRefresh:
		return "afloat host refresh --wait" + r.selectFlag()
	case n.Code == reason.Stopped:
		return "afloat resume --all"
	case n.Code == reason.PolicySuspended:
		return "afloat policy resume " + n.Policy
	case n.Policy != "":
		return "afloat policy show " + n.Policy
	case n.Rollout != "" && (n.Code == reason.PackageBlocked || n.Code == reason.BadTarget):
		return r.evidence(n.Rollout)
	case n.State == needs.InProgress || n.Code == reason.RolloutHeld || n.Code == reason.RolloutPaused || n.Code == reason.RolloutStalled:
		return "afloat rollout status " + n.Rollout
	case n.State == needs.Uncovered && n.Fix == needs.Restart && n.Code != reason.NoPolicy:
		return renewCommand(n, host)
	case n.State == needs.Uncovered:
		return r.fixCommand(uncoveredQuery(n.Subject))
	}
	return attention.Command("afloat host explain", host, "")
}

// renewCommand returns the next step for one host's service that is exempt from restarts.
func renewCommand(n *needs.Need, host string) string {
	if n.Code == reason.RestartNeverHost || n.Code == reason.RestartUserUnit { // only a command on the host can restart it
		return attention.Command("afloat host explain", host, "")
	}
	return attention.Command("afloat fix", n.Subject, " --select "+attention.Quote("name="+host))
}
