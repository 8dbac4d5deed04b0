package ui

import (
	"cmp"
	"context"
	"io"
	"mime"
	"net/http"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/problem"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/server/export"
	"github.com/afloat-project/afloat/internal/server/view"
	"github.com/afloat-project/afloat/internal/server/web/httpapi"
)

func init() { register((*Pages).exportArea) }

func (p *Pages) exportArea() area {
	return area{routes: []route{p.exportRoute("audit", p.auditFile), p.exportRoute("cves", p.cvesFile), p.exportRoute("hosts", p.hostsFile)}}
}

// exportLinks is the argument of the partial "exports".
type exportLinks struct{ CSV, JSON string }

// exportsOf returns the links to all rows of a list, with the filters of the requested page.
func exportsOf(r *http.Request, list string) exportLinks {
	link := func(f export.Format) string {
		return address{"/export/" + list + "/" + string(f), r.URL.Query()}.With("before", "")
	}
	return exportLinks{link(export.CSV), link(export.JSON)}
}

// exportFile writes a list.
type exportFile func(io.Writer, export.Format) error

// exportRoute serves the file that prepare returns. If a filter is invalid, prepare returns
// nil, and the list's page shows the error.
func (p *Pages) exportRoute(list string, prepare func(*http.Request, audit.Actor) (exportFile, error)) route {
	return route{"GET /export/" + list + "/{format}", httpapi.Viewer, httpapi.Scoped, p.oneByOne(func(w http.ResponseWriter, r *http.Request, s session) {
		format, ok := export.ParseFormat(r.PathValue("format"))
		if !ok {
			p.notFound(w, r)
			return
		}
		write, err := prepare(r, s.who)
		if err != nil {
			p.fail(w, r, s, err)
			return
		}
		if write == nil {
			http.Redirect(w, r, address{"/" + list, r.URL.Query()}.With(), http.StatusSeeOther)
			return
		}
		p.sendFile(w, p.fileName(list, format), format.MediaType(), func(w io.Writer) error { return write(w, format) })
	})}
}

func (p *Pages) fileName(list string, format export.Format) string {
	return "afloat-" + list + "-" + humanize.Date(p.server.WallTime().UTC()) + "." + string(format)
}

// sendFile streams a download.
func (p *Pages) sendFile(w http.ResponseWriter, name, mediaType string, write func(io.Writer) error) {
	w.Header().Set("Content-Type", mediaType)
	w.Header().Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": name}))
	_ = http.NewResponseController(w).SetWriteDeadline(time.Time{})
	if err := write(download{w, p.api.Patience}); err != nil {
		p.log.Warn("cannot send the export", "file", name, "err", err)
		panic(http.ErrAbortHandler) // the browser must not take a part of the file for all of it
	}
}

// download limits the time of each write instead of the whole response, which may be long.
type download struct {
	to    http.ResponseWriter
	limit time.Duration
}

func (d download) Write(data []byte) (int, error) {
	c := http.NewResponseController(d.to)
	_ = c.SetWriteDeadline(time.Now().Add(d.limit))
	defer func() { _ = c.SetWriteDeadline(time.Time{}) }()
	return d.to.Write(data)
}

func (p *Pages) auditFile(r *http.Request, who audit.Actor) (exportFile, error) {
	v, q := p.readAuditForm(r, who)
	if v.invalid() {
		return nil, nil
	}
	return p.auditExport(r.Context(), q)
}

func (p *Pages) auditExport(ctx context.Context, q auditQuery) (exportFile, error) {
	hosts, err := p.hostList(ctx)
	if err != nil {
		return nil, err
	}
	names := map[string]string{}
	for _, h := range allRows(hosts, view.Query{}) {
		names[string(h.ID)] = h.Name
	}
	return func(w io.Writer, f export.Format) error {
		return export.Audit(w, f, p.auditRecords(ctx, q), names)
	}, nil
}

// auditRecords yields the matching records, oldest first. It ends with the first read that is not
// full, so a log that keeps growing does not keep it going.
func (p *Pages) auditRecords(ctx context.Context, q auditQuery) export.Rows[audit.Record] {
	return func(yield func(audit.Record, error) bool) {
		for after := uint64(0); ; {
			records, err := p.server.AuditFor(ctx, q.reader, after, q.period, auditPerRead)
			entries, nameErr := p.nameHosts(ctx, records)
			if err := cmp.Or(err, nameErr); err != nil {
				yield(audit.Record{}, err)
				return
			}
			for _, e := range entries {
				if q.matchesRecord(e.Record) && q.matchesText(e) && !yield(e.Record, nil) {
					return
				}
			}
			if len(records) < auditPerRead {
				return
			}
			after = records[len(records)-1].Seq
		}
	}
}

func (p *Pages) cvesFile(r *http.Request, _ audit.Actor) (exportFile, error) {
	v, sel := readCVEForm(r)
	if v.invalid() {
		return nil, nil
	}
	d := p.server.CVEs()
	if d == nil {
		return nil, problem.RefuseAs(reason.NotFound, `run "afloat cve update --send"`, "the server has no CVE data")
	}
	groups, err := p.server.Running(r.Context(), sel)
	if err != nil {
		return nil, err
	}
	inPackages, err := p.packageCVEs(r.Context(), &v, sel)
	if err != nil {
		return nil, err
	}
	matching, _ := v.filter(d.Judge(view.CVEGroups(groups)))
	rows := make([]cve.Row, len(matching))
	for i, row := range matching {
		rows[i] = row.Row
	}
	return func(w io.Writer, f export.Format) error {
		return export.CVEs(w, f, export.NewCVEList(d, rows, &inPackages, time.Now()))
	}, nil
}

func (p *Pages) hostsFile(r *http.Request, _ audit.Actor) (exportFile, error) {
	v := readHostsForm(r)
	q := v.query()
	if v.invalid() {
		return nil, nil
	}
	list, err := p.hostList(r.Context())
	if err == nil {
		err = p.narrow(r, &v, list, &q)
	}
	if err != nil {
		return nil, err
	}
	selected, err := p.server.Hosts(r.Context(), q.Select)
	if err == nil {
		err = p.server.AddConditions(r.Context(), selected)
	}
	if err != nil {
		return nil, err
	}
	byID := make(map[string]*api.Host, len(selected))
	for i := range selected {
		byID[selected[i].ID] = &selected[i]
	}
	var hosts []api.Host
	for _, row := range allRows(list, q) {
		if h := byID[string(row.ID)]; h != nil { // nil if it was revoked or relabelled after the snapshot
			hosts = append(hosts, *h)
		}
	}
	return func(w io.Writer, f export.Format) error { return export.Hosts(w, f, hosts) }, nil
}

// allRows returns the hosts on all pages of a query.
func allRows(list *view.Snapshot, q view.Query) []*view.Row {
	q.Offset, q.Limit = 0, list.Len()
	return list.Query(q).Rows
}
