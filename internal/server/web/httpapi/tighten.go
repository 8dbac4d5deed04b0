package httpapi

import (
	"net/http"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/audit"
)

// TightenKey subjects a key of an earlier release to today's rules. It does nothing to any other key.
func (o *API) TightenKey(r *http.Request, who audit.Actor, req api.IDRequest) (api.Key, error) {
	key, err := o.keyNamed(r, who, req.ID)
	if err != nil || !key.Legacy {
		return key, err
	}
	key.Legacy = false
	return key, o.server.TightenAccess(r.Context(), who, key.ID)
}

func (o *API) tightenSocketUsers(r *http.Request, who audit.Actor, req api.ActionRequest) (struct{}, error) {
	return struct{}{}, o.server.TightenSocket(r.Context(), who, req.Reason)
}
