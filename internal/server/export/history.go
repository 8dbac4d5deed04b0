package export

import (
	"io"
	"strconv"
	"strings"

	"github.com/afloat-project/afloat/api"
)

// historyRow is one item of an entry.
type historyRow struct {
	*api.HistoryEntry
	api.HistoryItem
}

// History writes the history of hosts. CSV has a row for each item, and one for an entry without items.
func History(w io.Writer, f Format, entries Rows[api.HistoryEntry]) error {
	if f != CSV {
		return writeArray(w, entries)
	}
	return writeCSV(w, []column[historyRow]{
		{"time", func(r historyRow) string { return stamp(r.Time) }},
		{"host", func(r historyRow) string { return r.HostName }},
		{"host_id", func(r historyRow) string { return r.Host }},
		{"outcome", func(r historyRow) string { return string(r.Outcome) }},
		{"kind", func(r historyRow) string { return string(r.Kind) }},
		{"name", func(r historyRow) string { return r.Name }},
		{"arch", func(r historyRow) string { return r.Arch }},
		{"source", func(r historyRow) string { return r.Source }},
		{"from", func(r historyRow) string { return r.From }},
		{"to", func(r historyRow) string { return r.To }},
		{"undo", func(r historyRow) string { return strconv.FormatBool(r.Undo) }},
		{"restarted", func(r historyRow) string { return strings.Join(r.Restarted, " ") }},
		{"reboot", func(r historyRow) string { return r.Reboot }},
		{"rollout", func(r historyRow) string { return r.Rollout }},
		{"policy", func(r historyRow) string { return r.Policy }},
		{"requested_by", func(r historyRow) string { return r.RequestedBy }},
		{"detail", func(r historyRow) string { return r.Detail }},
	}, func(yield func(historyRow, error) bool) {
		for e, err := range entries {
			if len(e.Items) == 0 {
				e.Items = make([]api.HistoryItem, 1)
			}
			for _, item := range e.Items {
				if !yield(historyRow{&e, item}, err) {
					return
				}
			}
		}
	})
}
