package ui

import (
	"html/template"
	"io"
	"net/http"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/export"
	"github.com/afloat-project/afloat/internal/server/view"
	"github.com/afloat-project/afloat/internal/server/web/httpapi"
)

func init() { register((*Pages).cveHistoryArea) }

func (p *Pages) cveHistoryArea() area {
	return area{
		routes: []route{{"GET /export/cve-history/{format}", httpapi.Viewer, httpapi.Scoped, p.oneByOne(p.downloadCVEHistory)}},
		funcs:  template.FuncMap{"packageCVEStates": view.PackageCVEStates},
	}
}

// CVEHistory returns the link to the CVEs of the report's hosts and period.
func (v reportsView) CVEHistory(format string) string {
	return address{"/export/cve-history/" + format, v.values}.With("by", "", "deadline", "")
}

// downloadCVEHistory sends the file of "afloat cve export". It takes the period and the selector of the report's form.
func (p *Pages) downloadCVEHistory(w http.ResponseWriter, r *http.Request, s session) {
	format, ok := export.ParseFormat(r.PathValue("format"))
	if !ok {
		p.notFound(w, r)
		return
	}
	v, q := p.readReportForm(r)
	sel, err := fleet.ParseSelector(q.Select)
	if v.reject("select", err); v.invalid() {
		p.render(w, r, s, p.reportView(), "", v)
		return
	}
	if q.Since.IsZero() { // the form has only an end
		q.Since = q.Until.Add(-api.DefaultReportPeriod)
	}
	records, err := p.server.CVEHistory(r.Context(), sel, q.Since, q.Until)
	if err != nil {
		p.fail(w, r, s, err)
		return
	}
	p.sendFile(w, p.fileName("cve-history", format), format.MediaType(), func(w io.Writer) error { return export.CVEHistory(w, format, records) })
}
