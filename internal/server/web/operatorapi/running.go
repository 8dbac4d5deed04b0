package web

import (
	"net/http"

	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// running is what the selected hosts run, for whoever judges CVEs by it.
func (o *operators) running(r *http.Request, _ audit.Actor) (any, error) {
	sel, err := fleet.ParseSelector(r.URL.Query().Get("select"))
	if err != nil {
		return nil, &badRequest{err}
	}
	return o.server.Running(r.Context(), sel)
}
