package updates

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/advisory"
	"github.com/afloat-project/afloat/internal/model/packages"
)

const maxNames = 5

// target is a package version on a platform: one row of the listing by package.
type target struct {
	on packages.Platform
	packages.Package
}

// update is the step from one installed version to a target. Lists share it.
type update struct {
	target
	installed   string
	format      packages.Format
	security    bool
	severity    string
	advisories  []packages.Advisory
	firstSeen   time.Time
	neededSince time.Time
	held        bool
	hosts       api.HostSample
}

// group is the hosts that share a list, with the updates that the query keeps.
type group struct {
	hosts   api.HostSample
	updates []*update
	counts  api.PendingHost // without the fields that differ between hosts
}

// report is one query in progress.
type report struct {
	*Snapshot
	query   api.UpdateQuery
	groups  []group // one for each list
	updates []*update
}

// Summary counts all updates of the snapshot.
func (s *Snapshot) Summary() api.UpdateSummary { return s.evaluate(api.UpdateQuery{}).summary(nil) }

// Report answers a query, whose Select was applied by Take.
func (s *Snapshot) Report(q api.UpdateQuery) api.UpdateReport {
	r := s.evaluate(q)
	out := api.UpdateReport{Feeds: Feeds(s.advisories, s.now), Warnings: r.warnings()}
	var eachHost func(api.PendingHost)
	switch q.By {
	case api.ByAdvisory:
		out.Advisories = r.byAdvisory()
	case api.ByHost:
		out.Hosts = make([]api.PendingHost, 0, len(s.hosts))
		eachHost = func(h api.PendingHost) {
			if h.Updates > 0 || h.Unknown || q.Match == "" && (h.NeedsReboot || h.NeedsRestart || h.Problem != "") {
				out.Hosts = append(out.Hosts, h)
			}
		}
	default:
		out.Packages = r.byPackage()
	}
	out.Summary = r.summary(eachHost)
	slices.SortFunc(out.Hosts, func(a, b api.PendingHost) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	return out
}

// evaluate looks up each distinct update once, however many lists and hosts have it.
func (s *Snapshot) evaluate(q api.UpdateQuery) *report {
	r := &report{Snapshot: s, query: q, groups: make([]group, len(s.lists))}
	for i := range s.hosts {
		if h := &s.hosts[i]; h.list >= 0 {
			addHost(&r.groups[h.list].hosts, h.name)
		}
	}
	type key struct {
		target
		installed, source, sourceInstalled, sourceVersion, advisories string
		security, held                                                bool
	}
	known := map[key]*update{}
	for i, l := range s.lists {
		for j := range l.Updates {
			u := &l.Updates[j]
			k := key{target{l.Platform, u.Package}, u.Installed, u.Source, u.SourceInstalled, u.SourceVersion, "", u.Security, u.Held}
			if len(u.Advisories) > 0 {
				k.advisories = fmt.Sprint(u.Advisories)
			}
			found, ok := known[k]
			if !ok {
				found = r.lookUp(l.List, u, l.FirstSeen[j], l.NeededSince[j])
				known[k] = found
			}
			if found != nil {
				r.groups[i].add(found)
			}
		}
	}
	return r
}

// lookUp returns nil for a new dependency, and for an update that the query leaves out.
func (r *report) lookUp(l *packages.List, u *packages.Update, firstSeen, neededSince time.Time) *update {
	found := &update{target: target{l.Platform, u.Package}, installed: u.Installed, format: l.Format, held: u.Held,
		advisories: r.advisories.Resolved(l.Platform, u), firstSeen: firstSeen.Add(r.ahead).UTC().Truncate(time.Second),
		neededSince: neededSince.Add(r.ahead).UTC().Truncate(time.Second)}
	found.security = u.Security || len(found.advisories) > 0
	if match := r.query.Match; match != "" && match != u.Name && match != u.Source {
		is := func(id string) bool { return strings.EqualFold(id, match) }
		found.advisories = slices.DeleteFunc(found.advisories, func(a packages.Advisory) bool { return !is(a.ID) && !slices.ContainsFunc(a.CVEs, is) })
		if len(found.advisories) == 0 {
			return nil
		}
	}
	if u.Installed == "" || r.query.Security && !found.security {
		return nil
	}
	for _, a := range found.advisories {
		found.severity = advisory.Worse(found.severity, a.Severity)
	}
	r.updates = append(r.updates, found)
	return found
}

func (g *group) add(u *update) {
	g.updates = append(g.updates, u)
	addHosts(&u.hosts, g.hosts)
	if g.counts.Updates++; u.security {
		g.counts.SecurityUpdates++
		g.counts.Severity = advisory.Worse(g.counts.Severity, u.severity)
		g.counts.OldestSecurity = earlier(g.counts.OldestSecurity, u.neededSince)
	}
}

// summary counts the updates and hosts, and passes each host to eachHost unless that is nil.
func (r *report) summary(eachHost func(api.PendingHost)) api.UpdateSummary {
	sum, security := api.UpdateSummary{Hosts: len(r.hosts)}, map[target]bool{}
	for _, u := range r.updates {
		if u.security && !security[u.target] {
			sum.SecurityUpdates++
		}
		if u.security {
			sum.OldestSecurity = earlier(sum.OldestSecurity, u.neededSince)
		}
		security[u.target] = security[u.target] || u.security
	}
	sum.Updates = len(security)
	type needs struct{ reboot, restart bool }
	type pending struct {
		kernel, reboot bool
		services       string
	}
	classified := map[pending]needs{} // classifying a service is slow, and many hosts have the same ones
	for i := range r.hosts {
		h, row := &r.hosts[i], api.PendingHost{Unknown: true}
		if h.list >= 0 {
			row = r.groups[h.list].counts
		}
		key := pending{h.pending.Kernel != "", len(h.pending.Reboot) > 0, strings.Join(h.pending.Restart, "\n")}
		n, known := classified[key]
		if !known {
			n = needs{h.pending.NeedsReboot(), h.pending.NeedsRestart()}
			classified[key] = n
		}
		row.ID, row.Name, row.Problem, row.NeedsReboot, row.NeedsRestart = string(h.id), h.name, h.problem, n.reboot, n.restart
		count := func(sample *api.HostSample, applies bool) {
			if applies {
				addHost(sample, h.name)
			}
		}
		count(&sum.NeedUpdates, row.Updates > 0)
		count(&sum.NeedSecurity, row.SecurityUpdates > 0)
		count(&sum.NeedReboot, row.NeedsReboot)
		count(&sum.NeedRestart, row.NeedsRestart)
		count(&sum.Unknown, row.Unknown)
		if eachHost != nil {
			eachHost(row)
		}
	}
	return sum
}

func (r *report) byPackage() []api.PendingPackage {
	rows, indexes := []api.PendingPackage{}, map[target]int{}
	for _, u := range r.updates {
		i, known := indexes[u.target]
		if !known {
			i, indexes[u.target] = len(rows), len(rows)
			rows = append(rows, api.PendingPackage{Platform: api.Platform(u.on), Name: u.Name, Arch: u.Arch, Version: u.Version, FirstSeen: u.firstSeen})
		}
		row := &rows[i]
		row.Security, row.Severity = row.Security || u.security, advisory.Worse(row.Severity, u.severity)
		if !slices.Contains(row.Installed, u.installed) {
			at, _ := slices.BinarySearchFunc(row.Installed, u.installed, u.format.Compare)
			row.Installed = slices.Insert(row.Installed, at, u.installed)
		}
		for _, a := range u.advisories {
			row.Advisories, row.CVEs = append(row.Advisories, a.ID), append(row.CVEs, a.CVEs...)
		}
		row.Advisories, row.CVEs = distinct(row.Advisories), distinct(row.CVEs)
		if addHosts(&row.Hosts, u.hosts); u.held {
			row.Held += u.hosts.Count
		}
	}
	rank := func(p api.PendingPackage) int {
		if !p.Security {
			return -1
		}
		return advisory.Rank(p.Severity)
	}
	slices.SortStableFunc(rows, func(a, b api.PendingPackage) int { return cmp.Or(rank(b)-rank(a), cmp.Compare(a.Name, b.Name)) })
	return rows
}

func (r *report) byAdvisory() []api.PendingAdvisory {
	rows, indexes := []api.PendingAdvisory{}, map[string]int{}
	for _, u := range r.updates {
		for _, a := range u.advisories {
			i, known := indexes[a.ID]
			if !known {
				i, indexes[a.ID] = len(rows), len(rows)
				rows = append(rows, api.PendingAdvisory{ID: a.ID})
			}
			row := &rows[i]
			row.Severity, row.FirstSeen = advisory.Worse(row.Severity, a.Severity), earlier(row.FirstSeen, u.firstSeen)
			row.CVEs, row.Packages = distinct(append(row.CVEs, a.CVEs...)), distinct(append(row.Packages, u.Name))
		}
	}
	counted := make([]int, len(rows)) // the last group that each row has counted, from 1
	for n, g := range r.groups {
		for _, u := range g.updates {
			for _, a := range u.advisories {
				if i := indexes[a.ID]; counted[i] != n+1 {
					counted[i] = n + 1
					addHosts(&rows[i].Hosts, g.hosts)
				}
			}
		}
	}
	slices.SortFunc(rows, func(a, b api.PendingAdvisory) int {
		return cmp.Or(advisory.Rank(b.Severity)-advisory.Rank(a.Severity), cmp.Compare(a.ID, b.ID))
	})
	return rows
}

func (r *report) warnings() []api.Alert {
	lacking, stale := map[string]bool{}, map[string]bool{}
	for _, l := range r.lists {
		name := strings.TrimSpace(l.Platform.OS + " " + l.Platform.Release)
		if r.advisories.Lacks(l.List) {
			lacking[name] = true
		} else if r.advisories.Stale(l.Platform, r.now) {
			stale[name] = true
		}
	}
	warnings := []api.Alert{}
	warn := func(code reason.Code, names []string, total int, format, do string) {
		if total > 0 {
			warnings = append(warnings, api.Alert{Code: string(code), Text: fmt.Sprintf(format, humanize.List(names, maxNames, total)), Do: do})
		}
	}
	warn(reason.NoAdvisoryData, slices.Sorted(maps.Keys(lacking)), len(lacking), advisory.MissingText, "afloat updates import")
	warn(reason.StaleAdvisoryData, slices.Sorted(maps.Keys(stale)), len(stale), advisory.StaleText, "afloat updates import")
	var failed api.HostSample
	for i := range r.hosts {
		if h := &r.hosts[i]; h.list >= 0 && h.problem != "" {
			addHost(&failed, h.name)
		}
	}
	warn(reason.StaleUpdateList, failed.Names, failed.Count, "the package lists of %s could not be refreshed, so updates may be missing", "afloat updates --by host")
	return warnings
}

func addHost(to *api.HostSample, name string) {
	to.Count++
	addName(to, name)
}

func addHosts(to *api.HostSample, from api.HostSample) {
	to.Count += from.Count
	for _, name := range from.Names {
		addName(to, name)
	}
}

// addName keeps the first maxNames names in alphabetical order.
func addName(to *api.HostSample, name string) {
	if len(to.Names) < maxNames || name < to.Names[maxNames-1] {
		at, _ := slices.BinarySearch(to.Names, name)
		to.Names = slices.Insert(to.Names[:min(len(to.Names), maxNames-1)], at, name)
	}
}

func distinct(texts []string) []string {
	slices.Sort(texts)
	return slices.Compact(texts)
}

// earlier returns the earlier of two times, of which a may be zero for none.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || b.Before(a) {
		return b
	}
	return a
}
