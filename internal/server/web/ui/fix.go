package ui

import (
	"cmp"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/server"
	"github.com/afloat-project/afloat/internal/server/view"
	"github.com/afloat-project/afloat/internal/server/web/httpapi"
)

// fixView is the page of one CVE, advisory, package or other subject of needs.
type fixView struct {
	fixRow
	// Noun says what the subject is, and Title describes a kernel CVE.
	Noun, Title string
	// Related are the CVEs, advisories and packages that belong to it.
	Related []string
	// Pending has the versions that hosts can update to, also those that are no need.
	Pending []api.PendingPackage
	// CVE is the one whose exposure the lists of hosts show, if any.
	CVE      string
	Tabs     []tab
	Hosts    []fixHost
	Pager    pager
	Blocks   []api.Block
	Rollouts []api.Rollout
	Failures []view.UpdateGroup
	// Installed is nil unless the subject may be a package.
	Installed *installedView
	// Exposed counts the hosts that are exposed to the CVE, and Unknown those that afloat cannot see into.
	Exposed, Unknown int
	Undoable, Known  bool
}

// fixHost is a host in one of the page's lists.
type fixHost struct {
	ID, Name, State, Rollout string
	Since                    time.Time
}

// hostGroup is one of those lists.
type hostGroup struct {
	key, label string
	hosts      []fixHost
}

const maxRelated = 20

func (v fixView) pageTitle() string { return v.Subject }

func (v fixView) missing() bool { return !v.Known }

// Lacked reports whether some host is known to lack the fix.
func (v fixView) Lacked() bool { return len(v.Needs)+len(v.Pending)+v.Exposed > 0 }

// Actions returns the buttons at the top of the page.
func (v fixView) Actions() (all []button) {
	noNeed := len(v.Needs) == 0 && v.Lacked()
	subject := v.Subject
	if v.Noun == "Advisory" && !packages.IsAdvisoryID(subject) && len(v.Pending) > 0 { // no policy can name it
		subject = v.Pending[0].Name
	}
	if noNeed || slices.ContainsFunc(v.Needs, fixable) {
		all = append(all, fixButton(subject, ""))
	}
	if v.Undoable {
		all = append(all, undoButton(v.Subject, ""))
	}
	return all
}

// Is reports whether a need has the page's own subject.
func (v fixView) Is(n api.Need) bool { return strings.EqualFold(n.Subject, v.Subject) }

func (p *Pages) fixPage(r *http.Request, who audit.Actor) (any, error) {
	v := fixView{fixRow: fixRow{Subject: r.PathValue("subject")}}
	if id, err := cve.ParseID(v.Subject); err == nil {
		v.Subject, v.CVE, v.Noun = string(id), string(id), "Vulnerability"
	}
	for _, add := range []func(*http.Request, *fixView) error{p.addNeeds, p.addHosts, p.addInstalled, p.addActivity} {
		if err := add(r, &v); err != nil {
			return nil, err
		}
	}
	if kind := api.NeedKind(v.Subject); kind == api.NeedReboot || kind == api.NeedRestart {
		v.Known = true // it has no packages, and a plan would copy the whole fleet
	} else if !v.Lacked() { // the plan knows the packages of a finished fix, and those that never had an update
		plan, err := p.api.PlanFix(r, who, api.FixRequest{Subject: v.Subject})
		if err != nil && !inputError(err) {
			return nil, err
		}
		v.Known, v.Related = v.Known || err == nil, append(v.Related, plan.Packages...)
	}
	slices.Sort(v.Related)
	v.Related = slices.DeleteFunc(slices.Compact(v.Related), func(s string) bool { return strings.EqualFold(s, v.Subject) })
	v.Related, v.Needs, v.Pending = first(v.Related, maxRelated), first(v.Needs, fixRows), first(v.Pending, fixRows)
	return v, nil
}

// addNeeds adds who lacks the fix, and what the advisory and CVE data say about it.
func (p *Pages) addNeeds(r *http.Request, v *fixView) error {
	snapshot, err := p.server.Needs(r.Context(), fleet.Selector{})
	if err != nil {
		return err
	}
	report := snapshot.Needs(api.NeedQuery{Subject: v.Subject})
	for _, n := range report.Needs {
		v.add(n)
		v.Related = append(v.Related, n.Subject)
	}
	v.Unknown = report.Summary.Unknown
	v.Pending = snapshot.Report(api.UpdateQuery{By: api.ByPackage, Match: v.Subject}).Packages
	p.addAdvisory(v)
	if v.Noun == "" && packages.IsAdvisoryID(v.Subject) {
		v.Noun = "Advisory"
	}
	if v.Noun == "" {
		for _, u := range v.Pending {
			v.Noun, v.Related = "Package", slices.Concat(v.Related, u.CVEs, u.Advisories)
		}
	}
	if data := p.server.CVEs(); data != nil && v.CVE == v.Subject {
		if record, found := data.Find(cve.ID(v.CVE)); found {
			v.Known, v.Title, v.Severity, v.Exploited = true, record.Title, record.Severity(), v.Exploited || record.Exploited != ""
		}
	}
	v.Known = v.Known || v.Lacked()
	return nil
}

func (p *Pages) addAdvisory(v *fixView) {
	data := p.server.Updates.Current()
	for _, feed := range data.All() {
		for i := range feed.Advisories {
			a := &feed.Advisories[i]
			if !a.Matches(v.Subject) || feed == data.ExploitedFeed() {
				continue
			}
			v.Known, v.Severity = true, cmp.Or(v.Severity, a.Severity)
			if v.CVE == v.Subject {
				v.Related = append(v.Related, a.ID)
				continue
			}
			v.Noun, v.CVE, v.Related = "Advisory", cmp.Or(v.CVE, cmp.Or(a.CVEs...)), append(v.Related, a.CVEs...)
		}
	}
}

// addHosts adds one page of the hosts that have the fix, or of another list that the request chooses.
func (p *Pages) addHosts(r *http.Request, v *fixView) error {
	list := p.holders
	if v.CVE != "" {
		list = p.exposure
	}
	groups, err := list(r, v)
	groups = slices.DeleteFunc(groups, func(g hostGroup) bool { return len(g.hosts) == 0 })
	if err != nil || len(groups) == 0 {
		return err
	}
	shown := max(0, slices.IndexFunc(groups, func(g hostGroup) bool { return g.key == r.URL.Query().Get("hosts") }))
	for i, g := range groups {
		v.Tabs = append(v.Tabs, tab{g.label, addressOf(r).With("hosts", g.key) + "#hosts", len(g.hosts), i == shown})
	}
	slices.SortStableFunc(groups[shown].hosts, func(a, b fixHost) int { return cmp.Or(b.Since.Compare(a.Since), view.CompareNatural(a.Name, b.Name)) })
	v.Hosts, v.Pager = paginate(r, groups[shown].hosts, rowsPerPage)
	v.Known, v.Hosts = true, slices.Clone(v.Hosts) // the cache must not keep the whole list
	return nil
}

func (p *Pages) holders(r *http.Request, v *fixView) ([]hostGroup, error) {
	undoable, err := p.undoableRollouts(r.Context())
	if err != nil {
		return nil, err
	}
	all, err := p.server.History.Holders(r.Context(), v.Subject)
	g := hostGroup{key: "have"}
	for _, h := range all {
		if h.Item.Kind == api.HistoryPackage {
			v.Noun, v.Undoable = "Package", v.Undoable || undoable[h.Rollout]
		}
		g.hosts = append(g.hosts, fixHost{string(h.Host), h.HostName, changeText(h.Item), h.Rollout, h.Since})
	}
	return []hostGroup{g}, err
}

var coverTexts = map[api.Cover]string{
	api.CoverNone: "Exposed", api.CoverUnknown: "Unknown", api.CoverShield: "Shielded", api.CoverLivePatch: "Fixed by a live patch",
	api.CoverKernel: "Its kernel is fixed or not affected", api.CoverPackage: "Fixed by a package update",
}

func (p *Pages) exposure(r *http.Request, v *fixView) ([]hostGroup, error) {
	everyHost, err := fleet.ParseSelector("host") // the empty selector would mean the hosts of the CVE's last rollout
	if err != nil {
		return nil, err
	}
	e, err := p.server.Exposure(r.Context(), cve.ID(v.CVE), everyHost)
	if refused, ok := errors.AsType[*server.RefusedError](err); ok && refused.Code == reason.NotFound {
		return nil, nil
	}
	have, exposed, unknown := hostGroup{key: "have", label: "Protected"}, hostGroup{key: "exposed", label: "Exposed"}, hostGroup{key: "unknown", label: "Unknown"}
	for _, h := range e.Hosts {
		row := fixHost{ID: h.ID, Name: h.Name, State: coverTexts[h.Cover], Since: h.Until}
		switch h.Cover {
		case api.CoverNone:
			if n := len(h.Periods); n > 0 {
				row.Since = h.Periods[n-1].Since
			}
			exposed.hosts = append(exposed.hosts, row)
		case api.CoverUnknown:
			row.State, row.Since = row.State+" ("+h.Code+")", time.Time{}
			unknown.hosts = append(unknown.hosts, row)
		default:
			have.hosts = append(have.hosts, row)
		}
	}
	v.Exposed = len(exposed.hosts)
	return []hostGroup{have, exposed, unknown}, err
}

// addActivity adds the blocks of the fix, and the rollouts that bring or undo it.
func (p *Pages) addActivity(r *http.Request, v *fixView) error {
	names, started := []string{v.Subject}, splitList(r.URL.Query().Get("rollouts"))
	for _, n := range v.Needs {
		names = append(names, n.Subject)
		if n.State == api.NeedInProgress {
			started = append(started, n.Rollout)
		}
		if n.Unblockable() && n.Kind != api.NeedUpdate {
			names = append(names, n.Rollout)
		}
	}
	blocks, err := p.blocksOf(r, names...)
	if err != nil {
		return err
	}
	if v.Lacked() || len(blocks) > 0 { // otherwise a failure is history
		if v.Failures, err = p.server.FailuresOfPackage(r.Context(), v.Subject); err != nil {
			return err
		}
	}
	v.Blocks, v.Known = first(blocks, fixRows), v.Known || len(blocks) > 0
	if len(blocks)+len(started) == 0 {
		return nil
	}
	all, err := p.recentRollouts(r)
	for _, one := range all {
		undoes := one.Undo != nil && one.Undo.Active && slices.ContainsFunc(blocks, func(b api.Block) bool { return b.Rollout == one.ID })
		if undoes || slices.Contains(started, one.ID) {
			v.Rollouts = append(v.Rollouts, one)
		}
	}
	return err
}

// blocksOf returns the blocks with one of these names, packages or rollouts.
func (p *Pages) blocksOf(r *http.Request, names ...string) ([]api.Block, error) {
	all, err := p.api.Blocks(r, audit.Actor{})
	return slices.DeleteFunc(all, func(b api.Block) bool {
		return !slices.ContainsFunc(names, func(name string) bool {
			return name != "" && slices.Contains([]string{b.Name, b.Package, b.Rollout}, name)
		})
	}), err
}

// find opens the page of the host or the fix with a name. Other text searches the hosts.
func (p *Pages) find(w http.ResponseWriter, r *http.Request, s session) {
	text := strings.TrimSpace(r.URL.Query().Get("q"))
	list, err := p.hostList(r.Context())
	if err != nil {
		p.fail(w, r, s, err)
		return
	}
	next := fixPath(text)
	if row := list.Find(text); row != nil {
		next = "/hosts/" + string(row.ID)
	} else if strings.Trim(text, "./") == "" || strings.ContainsAny(text, " =*") {
		next = address{path: "/hosts"}.With("q", text)
	}
	http.Redirect(w, r, next, http.StatusSeeOther)
}

func init() { register((*Pages).fixArea) }

func (p *Pages) fixArea() area {
	return area{
		views:  []viewRoute{{path: "/fixes/{subject}", reach: httpapi.Scoped, template: "fix", title: "Fix", assets: []string{rolloutStyles}, live: true, slow: true, data: p.fixPage}},
		routes: []route{{"GET /find", httpapi.Viewer, httpapi.Scoped, p.oneByOne(p.find)}},
	}
}
