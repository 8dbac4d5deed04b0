package httpapi

import (
	"net/http"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/audit"
)

// Now says whether all is well: for "afloat status", and for the first page.
func (o *API) Now(r *http.Request, _ audit.Actor) (api.Overview, error) {
	census, err := o.server.Census(r.Context())
	if err != nil {
		return api.Overview{}, err
	}
	return o.server.Overview(r.Context(), census)
}
