package httpapi

import (
	"net/http"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server/query"
	"github.com/afloat-project/afloat/internal/server/view"
)

// storedText returns the text of a stored policy in the caller's scope.
func (o *API) storedText(r *http.Request, name string) (string, error) {
	p, err := o.policyNamed(r, name)
	if err == nil && !query.PolicyInScope(r.Context(), p.Policy) {
		return "", noSuchPolicy(name)
	}
	return p.Policy, err
}

func (o *API) checkNextRun(r *http.Request, _ audit.Actor) (api.PolicyCheck, error) {
	text, err := o.storedText(r, r.PathValue("name"))
	if err != nil {
		return api.PolicyCheck{}, err
	}
	return o.server.CheckNextRun(r.Context(), text)
}

// ForecastPolicy forecasts the next run of a stored policy.
func (o *API) ForecastPolicy(r *http.Request, name string) (*view.Plan, error) {
	text, err := o.storedText(r, name)
	if err != nil {
		return nil, err
	}
	return o.ForecastNext(r, text)
}

// ForecastNext forecasts the next run that a policy would have if it were stored.
func (o *API) ForecastNext(r *http.Request, text string) (*view.Plan, error) {
	if err := o.WithinScope(r, text); err != nil {
		return nil, err
	}
	f, err := o.server.ForecastNextRun(r.Context(), text)
	if err != nil {
		return nil, err
	}
	return query.Redact(r.Context(), o.server.Service, f)
}
