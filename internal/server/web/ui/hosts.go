package ui

import (
	"cmp"
	"context"
	"fmt"
	"html/template"
	"net/http"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/view"
	"github.com/afloat-project/afloat/internal/server/web/httpapi"
)

func init() { register((*Pages).hostsArea) }

func (p *Pages) hostsArea() area {
	return area{
		views: []viewRoute{
			{path: "/hosts", reach: httpapi.Scoped, template: "hosts", title: "Hosts", live: true, shared: keyHosts, assets: []string{"fleet.css", "hosts.js"}, data: p.hostsPage},
			{path: "/hosts/{name}", reach: httpapi.Scoped, template: "host", title: "Host", live: true, assets: []string{"fleet.css"}, data: p.hostPage},
			p.editHostsView(),
		},
		routes: []route{
			{"POST /do/release", httpapi.Operator, httpapi.FleetWide, p.release},
			{"POST /do/select-hosts", httpapi.Operator, httpapi.Scoped, p.selectHosts},
			{"POST /edit-hosts", httpapi.Admin, httpapi.Scoped, p.changes(p.editHosts)},
		},
		funcs: template.FuncMap{"labelPairs": labelPairs},
	}
}

// hostList returns the snapshot from which pages list hosts. That of a large fleet is a few seconds old.
func (p *Pages) hostList(ctx context.Context) (*view.Snapshot, error) {
	list, err := p.memo.Get(memoKey(ctx, keyHosts), nil, func() (any, error) { return p.copyHosts(ctx) })
	if err != nil {
		return nil, err
	}
	return list.(*view.Snapshot), nil
}

func (p *Pages) copyHosts(ctx context.Context) (*view.Snapshot, error) {
	if readsSome(ctx) { // lastHosts is of the whole fleet
		return p.server.HostList(ctx, nil)
	}
	list, err := p.server.HostList(ctx, p.lastHosts.Load())
	if err == nil {
		p.lastHosts.Store(list)
	}
	return list, err
}

// tab is a link to the same page with another filter.
type tab struct {
	Label, Link string
	Count       int
	Current     bool
}

var hostFilters = []struct {
	value, label string
	status       view.Status
	always       bool // it is shown even if no host has the status
}{
	{"", "All", view.All, true},
	{"online", "Online", view.Online, true},
	{"offline", "Offline", view.Offline, true},
	{"leaving", "Leaving", view.Leaving, false},
	{"fine", "Fine", view.Fine, false},
	{"scheduled", "Scheduled", view.Scheduled, false},
	{"needs-you", "Needs you", view.NeedsYou, false},
	{"current", "Up to date", view.UpToDate, false},
	{"outdated", "Missing fixes", view.InNeed, false},
	{"unknown", "Unknown", view.Unknown, false},
	{"overdue", "Overdue", view.Overdue, false},
	{"security", "Security updates", view.NeedsSecurity, false},
	{"reboot", "Reboot needed", view.NeedsReboot, false},
	{"quarantined", "Quarantined", view.Quarantined, false},
	{"paused", "Paused", view.Paused, false},
	{"observe", "Observe mode", view.Observing, false},
}

// hostsWith returns the address of the hosts that have a status.
func hostsWith(status view.Status) string {
	for _, f := range hostFilters {
		if f.status == status && f.value != "" {
			return "/hosts?status=" + f.value
		}
	}
	return "/hosts"
}

type hostsView struct {
	form
	Search, Select, Status, By string
	Sort                       sorting
	Pager                      pager
	Tabs                       []tab
	Groups                     []share
	MoreGroups                 int
	Rows                       []*view.Row
	Exports                    exportLinks
	Scope                      scope
}

const (
	hostsPerPage  = 50
	maxHostGroups = 24
)

// Filtered reports whether any filter is set.
func (v hostsView) Filtered() bool { return v.Select != "" || !v.Selectable() }

// Selectable reports whether the selector alone describes the listed hosts.
func (v hostsView) Selectable() bool { return v.Search+v.Status+v.Scope.Label == "" }

func readHostsForm(r *http.Request) hostsView {
	get := func(name string) string { return strings.TrimSpace(r.URL.Query().Get(name)) }
	return hostsView{Exports: exportsOf(r, "hosts"), Search: get("q"), Select: get("select"), Status: get("status"), By: get("by"),
		Scope: newScope(r, hostScope...), Sort: sortingOf(r, "name", "-status", "kernel", "-updates", "-cves"), Pager: pagerOf(r, hostsPerPage)}
}

func (p *Pages) hostsPage(r *http.Request, _ audit.Actor) (any, error) {
	v := readHostsForm(r)
	q := v.query()
	if v.invalid() {
		return v, nil
	}
	list, err := p.hostList(r.Context())
	if err == nil {
		err = p.narrow(r, &v, list, &q)
	}
	if err != nil {
		return nil, err
	}
	found := list.Query(q)
	p.hintSelector(r.Context(), &v.form, v.Select)
	if v.Search != "" && found.Counts[view.All] == 0 {
		v.hintSearch(v.Search, list.Names())
	}
	v.Rows, v.Pager = found.Rows, v.Pager.withTotal(found.Counts[q.Status])
	for _, f := range hostFilters {
		n := found.Counts[f.status]
		offered := n > 0 && f.status != view.UpToDate && f.status != view.InNeed // the standings replace these two, but their addresses work
		if offered || f.always || f.status == q.Status {
			v.Tabs = append(v.Tabs, tab{f.label, addressOf(r).With("status", f.value), n, f.status == q.Status})
		}
	}
	v.group(found.Groups, addressOf(r))
	return v, nil
}

// query parses the filters, and records the errors in them.
func (v *hostsView) query() view.Query {
	q := view.Query{Status: -1, By: v.By, Sort: v.Sort.Key, Desc: v.Sort.Desc, Offset: v.Pager.Offset, Limit: v.Pager.Size}
	var err error
	q.Search, err = view.ParseSearch(v.Search)
	v.reject("q", err)
	if q.Select, err = fleet.ParseSelector(v.Select); err != nil && strings.Contains(v.Select, "*") {
		err = fmt.Errorf("%w. Wildcards work in the search field", err)
	}
	v.reject("select", err)
	if v.By != "" {
		v.reject("by", fleet.Labels{v.By: ""}.Check())
	}
	for _, f := range hostFilters {
		if f.value == v.Status {
			q.Status = f.status
		}
	}
	if trait := v.Scope.Fields["others"]; trait != "" && trait != "kernel" && trait != "live" {
		v.reject("status", fmt.Errorf("unknown value %.40q for others: use kernel or live", trait))
	}
	if q.Status < 0 {
		v.reject("status", fmt.Errorf("unknown status %.40q", v.Status))
		v.Status = ""
	}
	return q
}

// group lists the largest groups, each with a link to its hosts.
func (v *hostsView) group(sizes map[string]int, at address) {
	top := view.NewTop(maxHostGroups, func(a, b string) int { return cmp.Or(sizes[b]-sizes[a], view.CompareNatural(a, b)) })
	for value := range sizes {
		top.Add(value)
	}
	for _, value := range top.Sorted() {
		g := shareOf(cmp.Or(value, "(none)"), sizes[value], v.Pager.Total)
		narrowed := strings.TrimPrefix(v.Select+","+v.By+"="+value, ",")
		if _, err := fleet.ParseSelector(narrowed); err == nil && value != "" {
			g.Link = at.With("select", narrowed, "by", "")
		}
		v.Groups = append(v.Groups, g)
	}
	v.MoreGroups = len(sizes) - len(v.Groups)
}

// labelPairs returns labels as sorted KEY=VALUE pairs, without facts and without the host's own name and ID.
func labelPairs(labels fleet.Labels) (pairs []string) {
	for key, value := range labels.All() {
		if key != "host" && key != "name" && !fleet.IsFact(key) {
			pairs = append(pairs, key+"="+value)
		}
	}
	slices.Sort(pairs)
	return pairs
}
