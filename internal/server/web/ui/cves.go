package web

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server"
)

// addCVEs takes an afloat-cve file as the request's body.
func (o *operators) addCVEs(r *http.Request, who audit.Actor) (any, error) {
	if err := unlimited(r); err != nil {
		return nil, err
	}
	file, err := io.ReadAll(io.LimitReader(r.Body, cve.MaxFile+1))
	if err != nil {
		return nil, &badRequest{err}
	}
	d, err := cve.Read(bytes.NewReader(file))
	if err != nil {
		return nil, &badRequest{err}
	}
	if err := d.Loses(o.server.CVEs()); err != nil && r.URL.Query().Get("replace") != "true" {
		return nil, &server.RefusedError{Reason: "the server does not take these CVE data: " + err.Error(), Hint: "--replace takes them all the same, which may lift shields"}
	}
	return api.CVEData{Date: d.Date, CVEs: len(d.Records), Kernels: len(d.Kernels)}, o.server.LearnCVEs(r.Context(), who, d, file)
}

// exposure says who was exposed to a CVE until when.
func (o *operators) exposure(r *http.Request, _ audit.Actor) (any, error) {
	id, err := cve.ParseID(r.URL.Query().Get("cve"))
	if err != nil {
		return nil, &badRequest{err}
	}
	sel, err := fleet.ParseSelector(r.URL.Query().Get("select"))
	if err != nil {
		return nil, &badRequest{err}
	}
	return o.server.Exposure(r.Context(), id, sel)
}

type cvesView struct {
	Select, Dated string
	Unrecorded    string
	Stale         bool
	Counts        []string
	CVEs          []cve.Row
	More          int
}

// cvesAtOnce is how many CVEs a page lists, the nearest and worst.
const cvesAtOnce = 200

func (p *pages) cvesPage(r *http.Request, _ audit.Actor) (any, error) {
	v := cvesView{Select: r.URL.Query().Get("select")}
	sel, err := fleet.ParseSelector(v.Select)
	if err != nil {
		return nil, &badRequest{err}
	}
	d := p.server.CVEs()
	if d == nil {
		return v, nil
	}
	all, err := p.server.Running(r.Context(), sel)
	if err != nil {
		return nil, err
	}
	v.Dated, v.Stale = d.Dated(time.Now()), d.Stale(time.Now())
	v.Unrecorded = d.UnrecordedNote()
	count := map[string]int{}
	var order []string
	for _, row := range d.Judge(api.Groups(all)) {
		near := row.Near()
		if count[near]++; count[near] == 1 {
			order = append(order, near)
		}
		switch {
		case !row.Exposed():
		case len(v.CVEs) == cvesAtOnce:
			v.More++
		default:
			v.CVEs = append(v.CVEs, row)
		}
	}
	for _, near := range order {
		v.Counts = append(v.Counts, fmt.Sprintf("%d %s", count[near], near))
	}
	return v, nil
}
