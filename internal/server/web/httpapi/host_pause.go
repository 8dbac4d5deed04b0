package httpapi

import (
	"net/http"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// PauseHost pauses the host that the path names.
func (o *API) PauseHost(r *http.Request, who audit.Actor, req api.PauseHostRequest) (api.Host, error) {
	return o.changeOwnHost(r, func(id fleet.HostID) error { return o.server.PauseHost(r.Context(), who, id, req.Until, req.Reason) })
}

// ResumeHost ends the pause of the host that the path names.
func (o *API) ResumeHost(r *http.Request, who audit.Actor, req api.ActionRequest) (api.Host, error) {
	return o.changeOwnHost(r, func(id fleet.HostID) error { return o.server.ResumeHost(r.Context(), who, id, req.Reason) })
}

// changeOwnHost changes the host that the path names, if it is one of the caller's. It returns the host afterwards.
func (o *API) changeOwnHost(r *http.Request, change func(fleet.HostID) error) (none api.Host, _ error) {
	h, err := o.server.Host(r.Context(), r.PathValue("name"))
	if err != nil {
		return none, err
	}
	if _, err := selectorOf(r, h); err != nil {
		return none, err
	}
	if err := change(fleet.HostID(h.ID)); err != nil {
		return none, err
	}
	return o.server.Host(r.Context(), h.ID)
}
