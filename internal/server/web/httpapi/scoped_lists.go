package httpapi

import (
	"net/http"
	"slices"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server/scope"
)

// Tokens returns the join tokens whose labels put a host into the caller's scope.
func (o *API) Tokens(r *http.Request, _ audit.Actor) ([]api.Token, error) {
	all, err := o.server.Tokens(r.Context())
	sc := scope.Of(r.Context())
	if err != nil || !sc.Limited() {
		return all, err
	}
	all = slices.DeleteFunc(all, func(t api.Token) bool { return !sc.Has(t.Labels) })
	for i := range all {
		own, err := o.server.HostNames(r.Context(), all[i].Hosts)
		if err != nil {
			return nil, err
		}
		all[i].Hosts = slices.DeleteFunc(all[i].Hosts, func(id string) bool { return own[id] == "" })
	}
	return all, nil
}
