package export

import (
	"encoding/json"
	"io"
	"strconv"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// CVEList is the document of "afloat cve list".
type CVEList struct {
	Date   time.Time `json:"date"`
	Stale  bool      `json:"stale,omitempty"`
	Source string    `json:"source"`
	CVEs   []cve.Row `json:"cves"`
	// Packages has the CVEs outside the kernel. It is nil for a kernel without hosts, and from an older server.
	Packages *api.PackageCVEReport `json:"packages,omitempty"`
}

// NewCVEList returns rows with the date and source of the data that they were judged by.
func NewCVEList(d *cve.Data, rows []cve.Row, packages *api.PackageCVEReport, now time.Time) CVEList {
	return CVEList{d.Date, d.Stale(now), d.Source, rows, packages}
}

// CVEs writes a list of CVEs. CSV has only those of the kernel.
func CVEs(w io.Writer, f Format, list CVEList) error {
	if f == JSON {
		enc := json.NewEncoder(wire.Masked{Raw: w})
		enc.SetIndent("", indent)
		return enc.Encode(list)
	}
	return writeCSV(w, []column[cve.Row]{
		{"cve", func(r cve.Row) string { return string(r.ID) }},
		{"severity", func(r cve.Row) string { return r.Severity }},
		{"score", func(r cve.Row) string {
			if r.Unscored() {
				return ""
			}
			return strconv.FormatFloat(r.Score, 'f', 1, 64)
		}},
		{"vector", func(r cve.Row) string { return r.Vector }},
		{"exploited_since", func(r cve.Row) string { return r.Exploited }},
		{"class", func(r cve.Row) string { return string(r.Class) }},
		{"state", cve.Row.Near},
		{"exposed_hosts", func(r cve.Row) string { return strconv.Itoa(r.ExposedHosts) }},
		{"reachable_hosts", func(r cve.Row) string { return strconv.Itoa(r.Hosts[cve.Runs]) }},
		{"fixed_in", func(r cve.Row) string { return r.Fixed }},
		{"title", func(r cve.Row) string { return r.Title }},
		{"data_date", func(cve.Row) string { return stamp(list.Date) }},
	}, All(list.CVEs))
}
