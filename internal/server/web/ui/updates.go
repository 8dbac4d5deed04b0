package ui

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/advisory"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/server/view"
	"github.com/afloat-project/afloat/internal/server/web/httpapi"
)

func init() { register((*Pages).updateArea) }

func (p *Pages) updateArea() area {
	styles := []string{rolloutStyles}
	return area{views: []viewRoute{
		{path: "/updates", reach: httpapi.Scoped, template: "updates", title: "Pending updates", section: "/fixes", assets: styles, live: true, warm: true, data: p.updatesPage},
		{path: "/cves", reach: httpapi.Scoped, template: "cves", title: "CVEs", section: "/fixes", assets: styles, live: true, warm: true, data: p.cvesPage},
	}}
}

// fixRows is the number of rows in a page of updates or CVEs.
const fixRows = 50

// fixFilter is what the pages of updates and of CVEs have in common.
type fixFilter struct {
	form
	Select, Search string
	Sort           sorting
	Pager          pager
	At             address
}

// newFixFilter reads the filters. If the selector is invalid, the result has the error.
func newFixFilter(r *http.Request, sortKeys ...string) (fixFilter, fleet.Selector) {
	q := r.URL.Query()
	f := fixFilter{Select: q.Get("select"), Search: q.Get("q"), Sort: sortingOf(r, sortKeys...), At: addressOf(r)}
	sel, err := fleet.ParseSelector(f.Select)
	f.reject("select", err)
	return f, sel
}

// matches reports whether one of the texts contains the search text.
func (f fixFilter) matches(texts ...string) bool {
	wanted := strings.ToLower(strings.TrimSpace(f.Search))
	return wanted == "" || slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(strings.ToLower(text), wanted) })
}

// Prepare returns the link to the form for a rollout of a target to the selected hosts.
func (f fixFilter) Prepare(kind, value string) string {
	query := url.Values{kind: {value}}
	if f.Select != "" {
		query.Set("select", f.Select)
	}
	return "/new?" + query.Encode()
}

var updateOrders = []string{"-severity", "-hosts", "name", "seen"}

type updatesView struct {
	fixFilter
	By string
	// Refreshed is set after the user has asked the hosts to refresh their lists.
	Refreshed bool
	Summary   api.UpdateSummary
	Warnings  []api.Alert
	Rows      []updateRow
}

// updateRow is a package version or an advisory.
type updateRow struct {
	Name, Platform string
	// From and To are the versions of a package.
	From, To string
	// Severity is "security" for a security update that nobody has rated, and "" for other updates.
	Severity         string
	CVEs, Advisories []string
	Packages         string
	Hosts            api.HostSample
	Held             int
	FirstSeen        time.Time
	// Causes are the reasons why hosts do not get the update.
	Causes []string
}

// Subject returns what Fix now installs. A package stands for an advisory that no policy can name.
func (u updateRow) Subject() string {
	if packages.IsAdvisoryID(u.Name) {
		return u.Name
	}
	name, _, _ := strings.Cut(u.Packages, ",")
	return name
}

func (u updateRow) rank() int {
	if u.Severity == "" {
		return -1
	}
	return advisory.Rank(u.Severity)
}

func updateRows(report api.UpdateReport) (rows []updateRow) {
	for _, u := range report.Packages {
		row := updateRow{Name: u.Name, Platform: packages.Platform(u.Platform).String(), From: strings.Join(u.Installed, ", "), To: u.Version,
			CVEs: u.CVEs, Advisories: u.Advisories, Packages: u.Name, Hosts: u.Hosts, Held: u.Held, FirstSeen: u.FirstSeen}
		for _, o := range u.Obstacles {
			if reason.Code(o.Code) != reason.PackageHeld { // Held counts those
				row.Causes = append(row.Causes, count(o.Hosts.Count, "host")+": "+view.ObstacleText(o))
			}
		}
		if u.Security {
			row.Severity = cmp.Or(u.Severity, "security")
		}
		rows = append(rows, row)
	}
	for _, a := range report.Advisories {
		rows = append(rows, updateRow{Name: a.ID, Severity: cmp.Or(a.Severity, "security"), CVEs: a.CVEs, Packages: strings.Join(a.Packages, ", "), Hosts: a.Hosts, FirstSeen: a.FirstSeen})
	}
	return rows
}

func (p *Pages) updatesPage(r *http.Request, _ audit.Actor) (any, error) {
	filter, sel := newFixFilter(r, updateOrders...)
	v := updatesView{fixFilter: filter, By: api.ByPackage, Refreshed: r.URL.Query().Has("refreshed")}
	if r.URL.Query().Get("by") == api.ByAdvisory {
		v.By = api.ByAdvisory
	}
	if v.invalid() {
		return v, nil
	}
	report, err := p.api.PendingUpdates(r, sel, api.UpdateQuery{By: v.By})
	if err != nil {
		return nil, err
	}
	p.hintSelector(r.Context(), &v.form, v.Select)
	v.fill(r, report)
	return v, nil
}

func (v *updatesView) fill(r *http.Request, report api.UpdateReport) {
	var names []string
	rows := slices.DeleteFunc(updateRows(report), func(u updateRow) bool {
		names = append(names, u.Name)
		return !v.matches(slices.Concat([]string{u.Name, u.Packages}, u.CVEs, u.Advisories)...)
	})
	if len(rows) == 0 {
		v.hintSearch(v.Search, names)
	}
	slices.SortStableFunc(rows, func(a, b updateRow) int {
		order := a.rank() - b.rank()
		switch v.Sort.Key {
		case "hosts":
			order = a.Hosts.Count - b.Hosts.Count
		case "name":
			order = strings.Compare(a.Name, b.Name)
		case "seen":
			order = a.FirstSeen.Compare(b.FirstSeen)
		}
		return cmp.Or(v.Sort.directed(order), b.rank()-a.rank(), b.Hosts.Count-a.Hosts.Count)
	})
	v.Summary, v.Warnings = report.Summary, report.Warnings
	v.Rows, v.Pager = paginate(r, rows, fixRows)
}
