package export

import (
	"io"
	"strconv"
	"strings"

	"github.com/afloat-project/afloat/internal/model/audit"
)

// Audit writes audit records. JSON has them as recorded. CSV adds the names in hostNames, by host ID.
func Audit(w io.Writer, f Format, records Rows[audit.Record], hostNames map[string]string) error {
	return write(w, f, []column[audit.Record]{
		{"seq", func(r audit.Record) string { return strconv.FormatUint(r.Seq, 10) }},
		{"time", func(r audit.Record) string { return stamp(r.When) }},
		{"actor_kind", func(r audit.Record) string { return string(r.Who.Kind) }},
		{"actor", func(r audit.Record) string { return r.Who.Name }},
		{"actor_host", func(r audit.Record) string {
			if r.Who.Kind != audit.ActorHost {
				return ""
			}
			return hostNames[r.Who.Name]
		}},
		{"person", func(r audit.Record) string { return r.Who.Person }},
		{"role", func(r audit.Record) string { return r.Who.Role }},
		{"uid", func(r audit.Record) string {
			if r.Who.UID == nil {
				return ""
			}
			return strconv.FormatUint(uint64(*r.Who.UID), 10)
		}},
		{"action", func(r audit.Record) string { return r.What }},
		{"target", func(r audit.Record) string { return r.Target }},
		{"target_host", func(r audit.Record) string { return hostNames[r.Target] }},
		{"outcome", func(r audit.Record) string { return string(r.Outcome) }},
		{"reason", func(r audit.Record) string { return r.Reason }},
		{"hash", func(r audit.Record) string { return r.Hash }},
		{"hosts", func(r audit.Record) string { return namesIn(r.Target, hostNames) }},
	}, records)
}

// namesIn returns the names of the hosts that a target lists, as in "r1: ID ID".
func namesIn(target string, hostNames map[string]string) string {
	var names []string
	for word := range strings.FieldsSeq(target) {
		if name := hostNames[strings.Trim(word, ":,")]; name != "" {
			names = append(names, name)
		}
	}
	return strings.Join(names, " ")
}
