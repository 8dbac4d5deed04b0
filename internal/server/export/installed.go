package export

import (
	"io"
	"strconv"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/packages"
)

type installedRow struct {
	api.SearchedHost
	state, name, version, platform string
}

// Installed writes the result of a search as CSV: a row for each host and version, and one for each unknown host.
func Installed(w io.Writer, found api.PackageSearch) error {
	var rows []installedRow
	for _, v := range found.Versions {
		platform := packages.Platform(v.Platform).String()
		for _, h := range v.Hosts {
			rows = append(rows, installedRow{h, "installed", v.Package, v.Version, platform})
		}
	}
	for _, h := range found.Unknown {
		rows = append(rows, installedRow{SearchedHost: h, state: "unknown"})
	}
	return writeCSV(w, []column[installedRow]{
		{"host", func(r installedRow) string { return r.Name }},
		{"host_id", func(r installedRow) string { return r.ID }},
		{"state", func(r installedRow) string { return r.state }},
		{"package", func(r installedRow) string { return r.name }},
		{"version", func(r installedRow) string { return r.version }},
		{"platform", func(r installedRow) string { return r.platform }},
		{"offline", func(r installedRow) string { return strconv.FormatBool(r.Offline) }},
	}, All(rows))
}
