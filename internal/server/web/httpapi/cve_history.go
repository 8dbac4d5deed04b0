package httpapi

import (
	"io"
	"net/http"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/export"
)

func (o *API) packageCVEs(r *http.Request, _ audit.Actor) (api.PackageCVEReport, error) {
	sel, err := fleet.ParseSelector(r.URL.Query().Get("select"))
	if err != nil {
		return api.PackageCVEReport{}, BadRequest(err)
	}
	return o.server.PackageCVEs(r.Context(), sel)
}

// cveHistory is streamed, because it can have millions of records and each page would read the whole journal.
func (o *API) cveHistory() handler {
	h := plain[[]api.CVERecord](nil)
	h.handle = func(r *http.Request, _ audit.Actor) (any, error) {
		q, err := o.historyQuery(r)
		if err != nil {
			return nil, BadRequest(err)
		}
		sel, _ := fleet.ParseSelector(q.Select) // historyQuery has checked it
		records, err := o.server.CVEHistory(r.Context(), sel, q.Since, q.Until)
		if err != nil {
			return nil, err
		}
		return stream(func(w io.Writer) error { return export.CVEHistory(w, export.JSON, records) }), nil
	}
	return h
}
