package httpapi

import (
	"net/http"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

func (o *API) hostCheck(r *http.Request, who audit.Actor, req api.CheckHostsRequest) (api.HostChecks, error) {
	sel, err := fleet.ParseSelector(req.Select)
	if err != nil {
		return api.HostChecks{}, BadRequest(err)
	}
	if err := o.within(r, sel); err != nil {
		return api.HostChecks{}, err
	}
	return o.server.CheckHosts(r.Context(), who, sel)
}
