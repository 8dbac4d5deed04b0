package ui

import (
	"errors"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server"
	"github.com/afloat-project/afloat/internal/server/web/httpapi"
)

func init() { register((*Pages).fixCommandArea) }

// The plans depend on the user's limits, so they are not cached.
func (p *Pages) fixCommandArea() area {
	return area{routes: []route{
		{"GET /fix", httpapi.Operator, httpapi.Scoped, p.oneByOne(p.fixNow)},
		{"POST /fix", httpapi.Operator, httpapi.Scoped, p.changes(p.oneByOne(p.fixNow))},
		{"GET /undo", httpapi.Operator, httpapi.Scoped, p.oneByOne(p.undo)},
		{"POST /undo", httpapi.Operator, httpapi.Scoped, p.changes(p.oneByOne(p.undo))},
		{"GET /unblock", httpapi.Operator, httpapi.FleetWide, p.oneByOne(p.previewUnblock)},
		{"POST /unblock", httpapi.Operator, httpapi.FleetWide, p.changes(p.unblock)},
		{"POST /do/refresh", httpapi.Operator, httpapi.Scoped, p.refresh},
	}}
}

func confirmPage(template, title string) viewRoute {
	return viewRoute{template: template, title: title, section: "/fixes", assets: []string{rolloutStyles}}
}

func entered(r *http.Request, name string) string { return strings.TrimSpace(r.FormValue(name)) }

// ownHosts adds the limit of a sign-in to the selector of a button, which all users share.
func (s session) ownHosts(selector string) string {
	mine, invalidLimit := fleet.ParseSelector(s.hosts)
	chosen, invalid := fleet.ParseSelector(selector)
	if s.hosts == "" || errors.Join(invalidLimit, invalid) != nil || chosen.Narrows(mine) {
		return selector
	}
	return strings.TrimSuffix(s.hosts+","+selector, ",")
}

// confirmation is what the pages of Fix now and Undo share.
type confirmation struct {
	form
	Select, Reason string
	// Stale is set if the user has confirmed with other options than those of the plan on the page.
	Stale bool
	// Partial is set if the command was carried out only in part.
	Partial bool
	options url.Values
}

// Planned identifies the options that the plan is for.
func (c confirmation) Planned() string { return c.options.Encode() }

// readConfirmation reads the shared fields. It reports whether the user has confirmed the plan for these very options.
func readConfirmation(r *http.Request, s session, options ...string) (c confirmation, confirmed bool) {
	c = confirmation{Select: entered(r, "select"), Reason: entered(r, "reason")}
	if r.Method != http.MethodPost {
		c.Select = s.ownHosts(c.Select)
	}
	_, err := fleet.ParseSelector(c.Select)
	c.reject("select", err)
	c.options = url.Values{"select": {c.Select}}
	for _, name := range options {
		c.options.Set(name, entered(r, name))
	}
	if r.Method != http.MethodPost {
		return c, false
	}
	c.Stale = posted(r, "planned") != c.Planned()
	return c, !c.Stale
}

// refuse puts an error that the user can correct into the form. For any other, it serves the error page and reports true.
func (p *Pages) refuse(w http.ResponseWriter, r *http.Request, s session, f *form, err error) (served bool) {
	switch {
	case err == nil:
	case inputError(err):
		_, text := p.words(r, err)
		f.Errors = map[string]string{"plan": text}
	default:
		p.fail(w, r, s, err)
		return true
	}
	return false
}

// showProgress leads to the page of a fix, which then follows the rollouts.
func showProgress(w http.ResponseWriter, r *http.Request, subject string, rollouts []string) {
	http.Redirect(w, r, address{path: fixPath(subject)}.With("rollouts", strings.Join(rollouts, ",")), http.StatusSeeOther)
}

type fixNowView struct {
	confirmation
	Subject, Within string
	Emergency       bool
	// Host is the name of the host from whose page the user has come. The others are those of api.FixRequest.
	Host, Boot string
	State      api.NeedState
	Overdue    bool
	// Undecided is set if the user has confirmed without choosing a version that has had a setback.
	Undecided bool
	Plan      api.FixPlan
}

// Verb returns the name of the button that starts the fix.
func (v fixNowView) Verb() string {
	switch {
	case v.Host == "":
		return "Fix"
	case v.Subject == string(api.NeedReboot):
		return "Reboot"
	}
	return "Update"
}

// Back returns the page from which the user has come.
func (v fixNowView) Back() string {
	if v.Host != "" {
		return "/hosts/" + url.PathEscape(v.Host)
	}
	return fixPath(v.Subject)
}

// Startable reports whether confirming would start a rollout.
func (v fixNowView) Startable() bool { return slices.ContainsFunc(v.Plan.Steps, api.FixStep.Startable) }

// Remedies returns those that the user confirms.
func (v fixNowView) Remedies() (all []api.FixRemedy) {
	for _, step := range v.Plan.Steps {
		all = slices.AppendSeq(all, maps.Keys(step.Remedies))
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// Setbacks returns the versions that the user has to choose, because they have failed or were undone.
func (v fixNowView) Setbacks() (versions []string) {
	for _, s := range v.Plan.Setbacks {
		versions = append(versions, s.Version)
	}
	return slices.Compact(versions)
}

// fixNow shows the plan of a fix, and starts it once the user has confirmed that plan.
func (p *Pages) fixNow(w http.ResponseWriter, r *http.Request, s session) {
	c, confirmed := readConfirmation(r, s, "within", "emergency", "state", "overdue", "boot")
	v := fixNowView{confirmation: c, Subject: entered(r, "subject"), Within: entered(r, "within"), Emergency: entered(r, "emergency") != ""}
	v.Host, v.Boot, v.State, v.Overdue = entered(r, "host"), entered(r, "boot"), api.NeedState(entered(r, "state")), entered(r, "overdue") != ""
	req := api.FixRequest{Subject: v.Subject, Select: v.Select, Within: v.Within, Emergency: v.Emergency, Reason: v.Reason, Boot: v.Boot, State: v.State, Overdue: v.Overdue}
	var err error
	if !v.invalid() {
		v.Plan, err = p.api.PlanFix(r, s.who, req)
	}
	v.Undecided = confirmed && slices.ContainsFunc(v.Setbacks(), func(version string) bool { return !slices.Contains(r.PostForm["despite"], version) })
	if confirmed && !v.invalid() && err == nil && !v.Undecided {
		for _, remedy := range r.PostForm["remedy"] {
			req.Remedies = append(req.Remedies, api.FixRemedy(remedy))
		}
		v.Plan, err = p.api.StartFix(r, s.who, req)
		var started []string
		for _, step := range v.Plan.Steps {
			started, v.Partial = append(started, step.Rollout), v.Partial || step.Rollout == ""
		}
		if err == nil && !v.Partial && v.Host != "" && len(started) == 1 {
			http.Redirect(w, r, "/rollouts/"+started[0], http.StatusSeeOther)
			return
		}
		if err == nil && !v.Partial {
			showProgress(w, r, v.Plan.Subject, started)
			return
		}
	}
	if !p.refuse(w, r, s, &v.form, err) {
		p.render(w, r, s, confirmPage("fix-now", "Fix now"), "", v)
	}
}

type undoView struct {
	confirmation
	Package     string
	MayBeUrgent bool
	Plan        api.UndoPlan
	// Unconfirmed is a version that hosts got after the user had seen the plan, or "".
	Unconfirmed string
}

// Subject returns the package without its version.
func (v undoView) Subject() string {
	name, _, _ := strings.Cut(v.Package, "=")
	return name
}

// AwaitsApproval reports whether a step has become a request to a second operator.
func (v undoView) AwaitsApproval() bool {
	return slices.ContainsFunc(v.Plan.Steps, func(s api.UndoStep) bool {
		return s.Refused != nil && reason.Code(s.Refused.Code) == reason.ApprovalRequired
	})
}

// unconfirmed returns a version that the plan would undo and that the user has not seen, or "".
func unconfirmed(plan api.UndoPlan, shown []string) string {
	for _, step := range plan.Steps {
		for _, version := range step.Versions {
			if !slices.Contains(shown, version) {
				return version
			}
		}
	}
	return ""
}

// undo shows the plan for taking back one package, and carries it out once the user has confirmed that plan.
func (p *Pages) undo(w http.ResponseWriter, r *http.Request, s session) {
	c, confirmed := readConfirmation(r, s)
	v := undoView{confirmation: c, Package: entered(r, "package"), MayBeUrgent: p.server.RequiresSecondPerson()}
	req := api.UndoRequest{Package: v.Package, Select: v.Select, Reason: v.Reason}
	var err error
	if !v.invalid() {
		v.Plan, err = p.api.PlanUndo(r, s.who, req)
	}
	if confirmed {
		v.Unconfirmed = unconfirmed(v.Plan, r.PostForm["version"])
	}
	if confirmed && !v.invalid() && err == nil && v.Unconfirmed == "" {
		req.Urgent = r.PostForm.Has("urgent")
		v.Plan, err = p.api.Undo(r, s.who, req)
		var reverted []string
		for _, step := range v.Plan.Steps {
			reverted, v.Partial = append(reverted, step.Rollout), v.Partial || step.Refused != nil
		}
		if err == nil && !v.Partial {
			showProgress(w, r, v.Subject(), reverted)
			return
		}
	}
	if !p.refuse(w, r, s, &v.form, err) {
		p.render(w, r, s, confirmPage("undo", "Undo"), "", v)
	}
}

type unblockView struct {
	Name   string
	Blocks []api.Block
}

func (p *Pages) previewUnblock(w http.ResponseWriter, r *http.Request, s session) {
	name := entered(r, "name")
	blocks, err := p.blocksOf(r, name)
	if err != nil {
		p.fail(w, r, s, err)
		return
	}
	p.render(w, r, s, confirmPage("unblock", "Unblock"), "", unblockView{name, blocks})
}

func (p *Pages) unblock(w http.ResponseWriter, r *http.Request, s session) {
	lifted, err := p.api.Unblock(r, s.who, api.UnblockRequest{Name: posted(r, "name"), Reason: posted(r, "reason")})
	next := "/fixes"
	switch refusal, refused := errors.AsType[*server.RefusedError](err); {
	case refused && refusal.Code == reason.ApprovalRequired: // it has become a request
		next = pathApprovals
	case err != nil:
		p.fail(w, r, s, err)
		return
	case len(lifted) > 0 && lifted[0].Package != "":
		next = fixPath(lifted[0].Package)
	}
	http.Redirect(w, r, next, http.StatusSeeOther)
}

// refresh asks hosts to refresh their package lists, and leads to their pending updates.
func (p *Pages) refresh(w http.ResponseWriter, r *http.Request, s session) {
	selector := s.ownHosts(entered(r, "select"))
	p.action(address{path: "/updates"}.With("select", selector, "refreshed", "true"), func(r *http.Request, who audit.Actor) error {
		return p.api.RefreshHosts(r, who, selector)
	})(w, r, s)
}
