package httpapi

import (
	"net/http"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/query"
)

// The web UI calls these methods, so that it has the same checks as the API. They check the caller's
// scope; the caller checks the role.

// StoredPolicies returns the stored policies in the caller's scope, by name.
func (o *API) StoredPolicies(r *http.Request) ([]api.StoredPolicy, error) {
	return o.server.ReadablePolicies(r.Context())
}

// StoredPolicy returns one stored policy.
func (o *API) StoredPolicy(r *http.Request, name string) (api.StoredPolicy, error) {
	p, err := o.policyNamed(r, name)
	if err != nil {
		return p, err
	}
	if !query.PolicyInScope(r.Context(), p.Policy) {
		return api.StoredPolicy{}, noSuchPolicy(name)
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
	if err == nil && kind == state.PolicyRun {
		err = checkRunnable(p)
	}
	if err == nil {
		_, err = o.server.Command(r.Context(), who, state.Command{Verb: state.Policy, Reason: req.Reason, Standing: &state.PolicyChange{Name: req.ID, Kind: kind}})
	}
	return p, err
}

// PendingUpdates lists the pending updates of the selected hosts.
func (o *API) PendingUpdates(r *http.Request, sel fleet.Selector, q api.UpdateQuery) (api.UpdateReport, error) {
	snapshot, err := o.server.Needs(r.Context(), sel)
	if err != nil {
		return api.UpdateReport{}, err
	}
	return snapshot.Report(q), nil
}

// CreateToken creates a join token.
func (o *API) CreateToken(r *http.Request, who audit.Actor, req api.CreateTokenRequest) (api.CreatedToken, error) {
	if err := Unlimited(r); err != nil {
		return api.CreatedToken{}, err
	}
	return o.newToken(r, who, req)
}

// CreateKey creates an API key, for a user who signed in with a link from the server's socket.
func (o *API) CreateKey(r *http.Request, who audit.Actor, req api.CreateKeyRequest) (api.CreatedKey, error) {
	if who.UID == nil {
		return api.CreatedKey{}, outside("permission denied: a key would outlive your sign-in, so it must be created from the server", `run "afloat access create" on the server`)
	}
	return o.newAccess(r, who, req)
}

// LabelHosts changes the labels of the selected hosts.
func (o *API) LabelHosts(r *http.Request, who audit.Actor, req api.LabelRequest) (api.ChangedHosts, error) {
	if err := Unlimited(r); err != nil {
		return api.ChangedHosts{}, err
	}
	return o.hostLabel(r, who, req)
}
