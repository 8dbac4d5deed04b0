package state

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/model/cve"
)

// maxOpen limits the open CVEs that are kept for one policy.
const maxOpen = 2000

// OpenCVE is a severe CVE to which some selected host is exposed.
type OpenCVE struct {
	Since    time.Time     `json:"since"`
	Deadline time.Duration `json:"deadline"`
}

// LimitOpen drops the CVEs with the longest deadlines if there are too many to store.
func LimitOpen(deadlines map[cve.ID]time.Duration) map[cve.ID]time.Duration {
	ids := slices.SortedFunc(maps.Keys(deadlines), func(a, b cve.ID) int { return cmp.Or(cmp.Compare(deadlines[a], deadlines[b]), cmp.Compare(a, b)) })
	for _, id := range ids[min(len(ids), maxOpen):] {
		delete(deadlines, id)
	}
	return deadlines
}

// HasOpen reports whether exactly these CVEs are recorded as open, with these deadlines.
func (p *StoredPolicy) HasOpen(deadlines map[cve.ID]time.Duration) bool {
	return maps.EqualFunc(p.Open, deadlines, func(o OpenCVE, d time.Duration) bool { return o.Deadline == d })
}

// setOpen replaces the open CVEs. One that was open before keeps its time.
func (p *StoredPolicy) setOpen(deadlines map[cve.ID]time.Duration, at time.Time) {
	open := make(map[cve.ID]OpenCVE, len(deadlines))
	for id, d := range deadlines {
		open[id] = OpenCVE{cmp.Or(p.Open[id].Since, at), d}
	}
	p.Open = open
}

// Overdue returns the CVEs that are open past their deadline, the longest overdue first.
func (p *StoredPolicy) Overdue(wall time.Time) []cve.ID {
	due := func(id cve.ID) time.Time { return p.Open[id].Since.Add(p.Open[id].Deadline) }
	ids := slices.DeleteFunc(slices.Collect(maps.Keys(p.Open)), func(id cve.ID) bool { return !wall.After(due(id)) })
	slices.SortFunc(ids, func(a, b cve.ID) int { return cmp.Or(due(a).Compare(due(b)), cmp.Compare(a, b)) })
	return ids
}
