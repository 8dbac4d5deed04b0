package export

import (
	"io"
	"strconv"

	"github.com/afloat-project/afloat/api"
)

// CVEHistory writes the periods in which hosts had CVEs.
func CVEHistory(w io.Writer, f Format, records Rows[api.CVERecord]) error {
	return write(w, f, []column[api.CVERecord]{
		{"host", func(r api.CVERecord) string { return r.Host }},
		{"host_id", func(r api.CVERecord) string { return r.HostID }},
		{"cve", func(r api.CVERecord) string { return r.CVE }},
		{"first_seen", func(r api.CVERecord) string { return stamp(r.FirstSeen) }},
		{"fixed", func(r api.CVERecord) string { return stamp(r.Fixed) }},
		{"state", func(r api.CVERecord) string { return string(r.State) }},
		{"fixed_by", func(r api.CVERecord) string { return string(r.FixedBy) }},
		{"kind", func(r api.CVERecord) string { return string(r.Kind) }},
		{"package", func(r api.CVERecord) string { return r.Package }},
		{"severity", func(r api.CVERecord) string { return r.Severity }},
		{"code", func(r api.CVERecord) string { return r.Code }},
	}, records)
}

// Exposure writes each host's exposure to one CVE as CSV.
func Exposure(w io.Writer, e api.Exposure) error {
	return writeCSV(w, []column[api.HostExposure]{
		{"host", func(h api.HostExposure) string { return h.Name }},
		{"host_id", func(h api.HostExposure) string { return h.ID }},
		{"cve", func(api.HostExposure) string { return e.CVE }},
		{"cover", func(h api.HostExposure) string { return string(h.Cover) }},
		{"code", func(h api.HostExposure) string { return h.Code }},
		{"exposed_until", func(h api.HostExposure) string { return stamp(h.Until) }},
		{"deadline", func(api.HostExposure) string { return stamp(e.Deadline) }},
		{"late", func(h api.HostExposure) string { return strconv.FormatBool(h.Late) }},
		{"last_seen", func(h api.HostExposure) string { return stamp(h.Heard) }},
		{"recorded_since", func(api.HostExposure) string { return stamp(e.Since) }},
	}, All(e.Hosts))
}
