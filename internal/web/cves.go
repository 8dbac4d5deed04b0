package web

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"afloat/internal/api"
	"afloat/internal/audit"
	"afloat/internal/cve"
	"afloat/internal/durable"
	"afloat/internal/fleet"
)

// cveData are the CVE data that somebody has sent to the server, read anew when they are replaced.
type cveData struct {
	mu   sync.Mutex
	data *cve.Data
	of   time.Time // when the file was written that they are from
}

// read returns the data, nil where there are none yet.
func (c *cveData) read(file string) (*cve.Data, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	info, err := os.Stat(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil || info.ModTime().Equal(c.of) {
		return c.data, err
	}
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if c.data, err = cve.Read(f); err == nil {
		c.of = info.ModTime()
	}
	return c.data, err
}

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
	if err := durable.Write(o.server.CVEFile(), file, 0o640); err != nil {
		return nil, err
	}
	return api.CVEData{Date: d.Date, CVEs: len(d.Records), Kernels: len(d.Kernels)}, o.server.LearnCVEs(r.Context(), d)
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

// cveLine is a CVE in a list.
type cveLine struct{ ID, Score, Near, Fixed, Title string }

type cvesView struct {
	Select, Dated string
	Stale         bool
	Counts        []string
	CVEs          []cveLine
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
	d, err := p.cves.read(p.server.CVEFile())
	if err != nil || d == nil {
		return v, err
	}
	all, err := p.server.Running(r.Context(), sel)
	if err != nil {
		return nil, err
	}
	v.Dated, v.Stale = d.Dated(time.Now()), d.Stale(time.Now())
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
			v.CVEs = append(v.CVEs, cveLine{string(row.ID), strings.TrimSuffix(fmt.Sprintf("%.1f", row.Score), "0.0"), near, cmp.Or(row.Fixed, "not yet"), row.Title})
		}
	}
	for _, near := range order {
		v.Counts = append(v.Counts, fmt.Sprintf("%d %s", count[near], near))
	}
	return v, nil
}
