package ui

import (
	"cmp"
	"context"
	"html/template"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/advisory"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	readscope "github.com/afloat-project/afloat/internal/server/scope"
	needlist "github.com/afloat-project/afloat/internal/server/standing"
	"github.com/afloat-project/afloat/internal/server/view"
	"github.com/afloat-project/afloat/internal/server/web/httpapi"
)

func init() { register((*Pages).fixesArea) }

func (p *Pages) fixesArea() area {
	list := viewRoute{path: "/fixes", section: "/fixes", reach: httpapi.Scoped, template: "fixes", title: "Fixes", assets: []string{rolloutStyles}, live: true, shared: keyNeeds, data: p.fixesPage}
	earlier := list
	earlier.path = "/needs"
	return area{views: []viewRoute{list, earlier}, funcs: template.FuncMap{
		"hostsOfNeed":     hostsOfNeed,
		"fixPath":         fixPath,
		"needAdvice":      needAdvice,
		"needButtons":     needButtons,
		"obstacleButtons": obstacleButtons,
		"fixButtons":      func(subject, selector string) []button { return []button{fixButton(subject, selector)} },
		"uncoveredButtons": func(subject string) []button {
			return []button{filteredFixButton(subject, "", api.NeedQuery{State: api.NeedUncovered})}
		},
		"refreshButtons": func(selector string) []button { return []button{refreshButton(selector)} },
		"blockButtons":   blockButtons,
		"blockHosts":     view.BlockHosts,
		"blockVerdict":   view.BlockVerdict,
		"kindName":       func(k api.NeedKind) string { return kindNames[k] },
	}}
}

// blockButtons returns none for a block that only the host's administrator can lift.
func blockButtons(b api.Block) []button {
	if b.OwnBlock {
		return nil
	}
	return []button{unblockButton(b.Name)}
}

var kindNames = map[api.NeedKind]string{api.NeedUpdate: "package", api.NeedLivePatch: "kernel", api.NeedReboot: "after updates", api.NeedRestart: "runs old code"}

type fixesView struct {
	fixFilter
	Subject, State string
	Summary        api.NeedSummary
	Scope          scope
	Rows           []fixRow
	Blocks         []api.Block
	Recent         []recentUpdate
}

// fixRow is the needs that have one subject.
type fixRow struct {
	Subject, Severity string
	Exploited         bool
	Needs             []api.Need
}

func (f *fixRow) add(n api.Need) {
	if f.Severity == "" || advisory.Rank(n.Severity) > advisory.Rank(f.Severity) {
		f.Severity = n.Severity
	}
	f.Exploited, f.Needs = f.Exploited || n.Exploited, append(f.Needs, n)
}

const needsPerRow = 4

// FirstNeeds returns the needs that the list has room for.
func (f fixRow) FirstNeeds() []api.Need { return first(f.Needs, needsPerRow) }

// Buttons returns the distinct actions of the row's needs.
func (f fixRow) Buttons(selector string) (all []button) {
	for _, n := range f.Needs {
		for _, b := range needButtons(n, selector) {
			if !slices.ContainsFunc(all, func(other button) bool { return other.Text == b.Text }) {
				all = append(all, b)
			}
		}
	}
	return all
}

// bySubject groups needs, and keeps their order.
func bySubject(needs []api.Need) (rows []fixRow) {
	places := map[string]int{}
	for _, n := range needs {
		if _, known := places[n.Subject]; !known {
			places[n.Subject] = len(rows)
			rows = append(rows, fixRow{Subject: n.Subject})
		}
		rows[places[n.Subject]].add(n)
	}
	return rows
}

func (p *Pages) fixesPage(r *http.Request, who audit.Actor) (any, error) {
	filter, _ := newFixFilter(r, "risk")
	q, err := httpapi.ParseNeedQuery(r.URL.Query())
	v := fixesView{fixFilter: filter, Subject: q.Subject}
	v.reject("query", err)
	if err == nil {
		v.State, v.Scope = string(q.State), newScope(r, "kind", "overdue")
		v.Scope.Label = needsLabel(q)
	}
	if v.invalid() {
		return v, nil
	}
	report, err := p.listNeeds(r, who, q)
	if err != nil {
		return nil, err
	}
	p.hintSelector(r.Context(), &v.form, v.Select)
	v.Summary = report.Summary
	v.Rows, v.Pager = paginate(r, bySubject(report.Needs), fixRows)
	if q != (api.NeedQuery{}) || v.Select != "" { // the filters do not apply to the other two lists
		return v, nil
	}
	blocks, err := p.api.Blocks(r, who)
	if err != nil {
		return nil, err
	}
	v.Blocks = first(blocks, fixRows)
	v.Recent, err = p.recentUpdates(r.Context())
	v.Recent = slices.DeleteFunc(v.Recent, func(u recentUpdate) bool { // the list of blocks has those
		return slices.ContainsFunc(blocks, func(b api.Block) bool { return b.Select == "" && b.Name == u.Package+"="+u.Versions[0] })
	})
	return v, err
}

// recentUpdate is a source package with the last rollout that brought a new version.
type recentUpdate struct {
	Package, Rollout string
	Versions         []string
	Started          time.Time
}

// Buttons returns the row's action.
func (u recentUpdate) Buttons() []button { return []button{undoButton(u.Package, "")} }

// recentUpdates returns the packages of the rollouts that are not archived, without those that were reverted.
func (p *Pages) recentUpdates(ctx context.Context) ([]recentUpdate, error) {
	rows, seen := map[string]recentUpdate{}, map[packages.Release]bool{}
	err := p.server.Inspect(ctx, func(s *state.State, _ *inventory.Inventory, _ time.Time) {
		for _, r := range s.Rollouts() {
			if len(r.Sets) == 0 || !readscope.Of(ctx).Covers(r.Policy.Select) {
				continue
			}
			reverted := r.Phase == rollout.PhaseReverting || r.Phase == rollout.PhaseReverted
			for _, release := range r.UsedReleases() {
				if reverted || seen[release] || slices.Contains(r.Withdrawn, release) { // later runs repeat a version for the hosts that missed it
					continue
				}
				row := rows[release.Source()]
				if row.Rollout != r.ID {
					row = recentUpdate{Package: release.Source(), Rollout: r.ID, Started: r.Started}
				}
				row.Versions = append(row.Versions, release.Version())
				rows[row.Package], seen[release] = row, true
			}
		}
	})
	if err != nil {
		return nil, err
	}
	return first(slices.SortedFunc(maps.Values(rows), func(a, b recentUpdate) int {
		return cmp.Or(b.Started.Compare(a.Started), cmp.Compare(a.Package, b.Package))
	}), fixRows), nil
}

// listNeeds filters the list that all users share, unless the request selects hosts, or that list is cut short.
// A subject may be a CVE or a binary package of an update, which the list does not have.
func (p *Pages) listNeeds(r *http.Request, who audit.Actor, q api.NeedQuery) (api.NeedReport, error) {
	if r.URL.Query().Get("select") != "" || q.Subject != "" {
		return p.api.ListNeeds(r, who)
	}
	shared, err := p.memo.Get(memoKey(r.Context(), keyNeeds), nil, func() (any, error) { return p.allNeeds(r.Context()) })
	report, _ := shared.(api.NeedReport)
	if report.Omitted > 0 {
		return p.api.ListNeeds(r, who)
	}
	report.Needs = needlist.Filter(report.Needs, q)
	return report, err
}

func (p *Pages) allNeeds(ctx context.Context) (api.NeedReport, error) {
	snapshot, err := p.server.Needs(ctx, fleet.Selector{})
	if err != nil {
		return api.NeedReport{}, err
	}
	return snapshot.Needs(api.NeedQuery{}), nil
}

// needsLabel describes the filters of a query that have no field.
func needsLabel(q api.NeedQuery) string {
	label := "fixes"
	if q.Overdue {
		label = "overdue fixes"
	}
	switch {
	case q.Kind != "":
		return label + " of the kind " + string(q.Kind)
	case q.Overdue:
		return label
	}
	return ""
}

// undoableRollouts returns the IDs of the rollouts that are not archived. The updates of others cannot be undone.
func (p *Pages) undoableRollouts(ctx context.Context) (map[string]bool, error) {
	ids := map[string]bool{}
	err := p.server.Inspect(ctx, func(s *state.State, _ *inventory.Inventory, _ time.Time) {
		for _, r := range s.Rollouts() {
			ids[r.ID] = true
		}
	})
	if err != nil {
		return nil, err
	}
	return ids, nil
}
