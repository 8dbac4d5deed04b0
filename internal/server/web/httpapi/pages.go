package httpapi

import (
	"net/http"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// The web UI calls these methods, so that it has the same checks as the API.

// StoredPolicies returns the stored policies, by name.
func (o *API) StoredPolicies(r *http.Request) ([]api.StoredPolicy, error) {
	return o.policies(r, audit.Actor{})
}

// StoredPolicy returns one stored policy.
func (o *API) StoredPolicy(r *http.Request, name string) (api.StoredPolicy, error) {
	p, err := o.policyNamed(r, name)
	if err != nil {
		return p, err
	}
	one := []api.StoredPolicy{p}
	err = o.addOutlooks(r, one)
	return one[0], err
}

// ControlPolicy runs, suspends, resumes or deletes a stored policy. It returns the policy as it was before.
func (o *API) ControlPolicy(r *http.Request, who audit.Actor, kind state.Kind, req api.IDRequest) (api.StoredPolicy, error) {
	o.editing.Lock()
	defer o.editing.Unlock()
	p, err := o.policyNamed(r, req.ID)
	if err == nil {
		err = o.WithinPolicy(r, p.Policy)
	}
	if err == nil {
		_, err = o.server.Command(r.Context(), who, state.Command{Verb: state.Policy, Reason: req.Reason, Standing: &state.PolicyChange{Name: req.ID, Kind: kind}})
	}
	return p, err
}

// WithinRollout refuses a rollout that could affect hosts outside the caller's scope.
func (o *API) WithinRollout(r *http.Request, id string) error { return o.withinRollout(r, id) }

// PendingUpdates lists the pending updates of the selected hosts.
func (o *API) PendingUpdates(r *http.Request, sel fleet.Selector, q api.UpdateQuery) (api.UpdateReport, error) {
	snapshot, err := pendingUpdates(r.Context(), o.server, sel)
	if err != nil {
		return api.UpdateReport{}, err
	}
	return snapshot.Report(q), nil
}
