package httpapi

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/problem"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/remedy"
)

// ownHosts returns the hosts of a request to fix or undo. Without a selector, those are all that the caller may change.
func (o *API) ownHosts(r *http.Request, selector string) (fleet.Selector, error) {
	if len(selector) > state.MaxSaid {
		return fleet.Selector{}, BadRequest(fmt.Errorf("the selector is too long: %d bytes (limit: %d)", len(selector), state.MaxSaid))
	}
	hosts, err := fleet.ParseSelector(selector)
	if err != nil {
		return hosts, BadRequest(err)
	}
	if o.within(r, hosts) == nil {
		return hosts, nil
	}
	return fleet.ParseSelector(strings.TrimSuffix(limit(r)+","+hosts.String(), ","))
}

// PlanFix returns how each host would get a fix, or is getting it.
func (o *API) PlanFix(r *http.Request, who audit.Actor, req api.FixRequest) (none api.FixPlan, _ error) {
	p, err := o.planFix(r, who, req)
	if err == nil {
		err = o.server.RedactFix(r.Context(), &p)
	}
	if err != nil {
		return none, err
	}
	return p, nil
}

// planFix returns the whole policies, of which the caller may not read every part.
func (o *API) planFix(r *http.Request, who audit.Actor, req api.FixRequest) (none api.FixPlan, err error) {
	wanted := remedy.Request{Subject: req.Subject, Emergency: req.Emergency, LiveOnly: req.LiveOnly, Reason: strings.TrimSpace(req.Reason), Boot: req.Boot, Started: req.Started}
	if req.Within != "" {
		if wanted.Within, err = humanize.ParseDuration(req.Within); err != nil || wanted.Within <= 0 {
			return none, BadRequest(fmt.Errorf("within %.40q: expected a time such as 30m or 4h", req.Within))
		}
	}
	switch {
	case req.Emergency && wanted.Reason == "":
		return none, BadRequest(errors.New("an emergency needs a reason for the audit log"))
	case len(req.Reason) > state.MaxSaid:
		return none, BadRequest(fmt.Errorf("the reason is too long: %d bytes (limit: %d)", len(req.Reason), state.MaxSaid))
	}
	wanted.Reason = wire.Line(wanted.Reason, state.MaxSaid)
	if wanted.Select, err = o.ownHosts(r, req.Select); err != nil {
		return none, err
	}
	if wanted.Only, err = o.hostsInState(r, wanted.Select, req); err != nil {
		return none, err
	}
	took, err := o.Took(r, who)
	if err != nil {
		return none, err
	}
	p, err := o.server.PlanFix(r.Context(), wanted, took)
	if limit(r) != "" {
		for i, s := range p.Setbacks { // the rest may name another team's people and hosts
			p.Setbacks[i] = api.FixSetback{Version: s.Version, Reason: "ask an operator of the whole fleet for the reason"}
		}
		p.Setbacks = slices.Compact(p.Setbacks)
	}
	return p, err
}

// hostsInState returns the hosts that a request's State and Overdue keep, or nil if it has neither.
func (o *API) hostsInState(r *http.Request, hosts fleet.Selector, req api.FixRequest) (map[fleet.HostID]bool, error) {
	if req.State == "" && !req.Overdue {
		return nil, nil
	}
	if req.State != "" && !slices.Contains(api.NeedStates(), req.State) {
		return nil, BadRequest(fmt.Errorf("state %.40q: expected one of %v", req.State, api.NeedStates()))
	}
	snapshot, err := o.server.Needs(r.Context(), hosts)
	if err != nil {
		return nil, err
	}
	return snapshot.HostsWith(api.NeedQuery{Subject: strings.TrimSpace(req.Subject), State: req.State, Overdue: req.Overdue}), nil
}

// StartFix starts the rollouts of a fix. Of two simultaneous requests, the engine refuses the second one's as duplicates.
func (o *API) StartFix(r *http.Request, who audit.Actor, req api.FixRequest) (none api.FixPlan, _ error) {
	p, err := o.planFix(r, who, req)
	if err != nil {
		return none, err
	}
	for _, step := range p.Steps {
		if err := o.checkStep(r, step, req.Remedies); err != nil {
			return none, err
		}
	}
	err = o.server.StartFix(r.Context(), who, &p, req.Reason, limit(r) != "")
	if failed := o.server.RedactFix(r.Context(), &p); failed != nil {
		return none, cmp.Or(err, failed)
	}
	return p, err
}

// checkStep refuses a step that reaches beyond the caller's hosts, or beyond the remedies that they have confirmed.
func (o *API) checkStep(r *http.Request, step api.FixStep, confirmed []api.FixRemedy) error {
	if !step.Startable() {
		return nil
	}
	for kind := range step.Remedies {
		if len(confirmed) > 0 && !slices.Contains(confirmed, kind) {
			return problem.RefuseAs(reason.InvalidState, "review the new plan", "nothing was started, because the plan has changed: it now includes the remedy %s", kind)
		}
	}
	err := o.WithinPolicy(r, step.Policy)
	for _, id := range step.Supersedes {
		err = cmp.Or(err, o.WithinRollout(r, id))
	}
	return err
}

// PlanUndo returns which hosts would undo the last update of a package, or are undoing it.
func (o *API) PlanUndo(r *http.Request, _ audit.Actor, req api.UndoRequest) (none api.UndoPlan, err error) {
	wanted := remedy.UndoRequest{Package: strings.TrimSpace(req.Package), DowngradeData: req.DowngradeData}
	if wanted.Package == "" {
		return none, BadRequest(errors.New("package: expected the name of a package"))
	}
	if wanted.Select, err = o.ownHosts(r, req.Select); err != nil {
		return none, err
	}
	if wanted.Limit, err = o.ownHosts(r, ""); err != nil {
		return none, err
	}
	return o.server.PlanUndo(r.Context(), wanted)
}

// Undo takes back the last update of a package, and blocks it on the selected hosts.
func (o *API) Undo(r *http.Request, who audit.Actor, req api.UndoRequest) (none api.UndoPlan, _ error) {
	hosts, err := o.ownHosts(r, req.Select)
	if err != nil {
		return none, err
	}
	req.Select = hosts.String()
	p, err := o.PlanUndo(r, who, req)
	if err == nil {
		err = o.server.Undo(r.Context(), who, &p, req, limit(r) != "")
	}
	return p, err
}

// Blocks lists the blocked versions.
func (o *API) Blocks(r *http.Request, _ audit.Actor) ([]api.Block, error) {
	return o.server.Blocks(r.Context())
}

// Unblock lifts blocks. A key that is limited to some hosts may not, because a block may be the administrator's or the gate's.
func (o *API) Unblock(r *http.Request, who audit.Actor, req api.UnblockRequest) ([]api.Block, error) {
	if err := Unlimited(r); err != nil {
		return nil, err
	}
	if _, err := o.ownHosts(r, req.Select); err != nil {
		return nil, err
	}
	if req.Name == "" {
		return nil, BadRequest(errors.New("name: expected a package, a blocked version or the ID of a rollout"))
	}
	return o.server.Unblock(r.Context(), who, req)
}
