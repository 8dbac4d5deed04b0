package httpapi

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server"
)

// Approvals returns the changes that await a second operator.
func (o *API) Approvals(r *http.Request, _ audit.Actor) ([]api.Approval, error) {
	return o.server.ShownApprovals(r.Context())
}

// ownApproval returns an open approval, if the caller may act on its hosts.
func (o *API) ownApproval(r *http.Request, id string) (state.Approval, error) {
	all, err := o.server.Approvals(r.Context())
	a, err := find(all, err, "approval", id, func(a state.Approval) bool { return a.ID == id })
	if err != nil {
		return a, err
	}
	return a, o.withinSelector(r, a.Select)
}

// ConfirmApproval carries out the request of another operator, or confirms their urgent change.
func (o *API) ConfirmApproval(r *http.Request, who audit.Actor, req api.IDRequest) (api.Approval, error) {
	a, err := o.ownApproval(r, req.ID)
	if err != nil {
		return api.Approval{}, err
	}
	return o.server.ShowApproval(a), o.server.ConfirmApproval(r.Context(), who, a, req.Reason, limit(r) != "")
}

// CancelApproval drops a request.
func (o *API) CancelApproval(r *http.Request, who audit.Actor, req api.IDRequest) (api.Approval, error) {
	a, err := o.ownApproval(r, req.ID)
	if err != nil {
		return api.Approval{}, err
	}
	return o.server.ShowApproval(a), o.server.CancelApproval(r.Context(), who, a, req.Reason)
}

func (o *API) revert(r *http.Request, who audit.Actor, req api.RevertRequest) (api.Rollout, error) {
	return o.Do(r, who, api.ControlRolloutRequest{ID: r.PathValue("id"), Verb: api.VerbRevert, Reason: req.Reason, Urgent: req.Urgent})
}

// ApprovePolicy approves the text of the stored policy that the path names, and resumes the runs that wait for that.
func (o *API) ApprovePolicy(r *http.Request, who audit.Actor, req api.ApprovePolicyRequest) (none api.StoredPolicy, _ error) {
	o.editing.Lock()
	defer o.editing.Unlock()
	p, err := o.StoredPolicy(r, r.PathValue("name"))
	if err == nil {
		err = o.WithinPolicy(r, p.Policy)
	}
	if err != nil {
		return none, err
	}
	change := &state.PolicyChange{Name: p.Name, Kind: state.PolicyApprove}
	why := strings.TrimSuffix(fmt.Sprintf("revision %.12s: %s", p.Revision, req.Reason), ": ")
	if _, err := o.server.Command(r.Context(), who, state.Command{Verb: state.Policy, Reason: why, Revision: req.Revision, Standing: change}); err != nil {
		return none, err
	}
	waiting, err := o.server.RunsAwaitingApproval(r.Context(), who, p.Revision)
	for i := 0; i < len(waiting) && err == nil; i++ {
		_, err = o.server.Command(r.Context(), who, state.Command{Verb: state.Resume, KeepsRevert: true, Rollout: waiting[i], Reason: req.Reason})
	}
	if err != nil {
		return none, &server.RefusedError{Code: reason.InvalidState, Partial: true, Hint: `run "afloat rollout list"`,
			Reason: fmt.Sprintf("policy %s is approved, but its run was not resumed: %v", p.Name, err)}
	}
	return o.StoredPolicy(r, p.Name)
}

// markUnapproved sets NeedsApproval of a stored policy whose runs would wait for a second operator.
func (o *API) markUnapproved(r *http.Request, p *api.StoredPolicy) (err error) {
	if p.ApprovedBy != "" || !o.server.RequiresSecondPerson() {
		return nil
	}
	outline, invalid := policy.Outline([]byte(p.Policy))
	if invalid == nil { // otherwise it has no runs
		p.NeedsApproval, err = o.server.ExceedsAlone(r.Context(), outline.Select)
	}
	return err
}
