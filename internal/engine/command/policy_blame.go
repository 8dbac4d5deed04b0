package command

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/kernel"
)

// OverdueOn returns a function that reports whether a host is exposed to one of a policy's overdue
// CVEs. Beyond maxKernels, a host counts as exposed.
func OverdueOn(v *inventory.Inventory, p *state.StoredPolicy, now time.Time) func(*inventory.HostStatus) bool {
	overdue, byKernel := p.Overdue(v.Wall(now)), map[kernel.ID][]cve.Case{}
	return func(h *inventory.HostStatus) bool {
		cases, known := byKernel[h.Report.Kernel]
		if !known {
			if len(byKernel) >= maxKernels {
				return true
			}
			for _, id := range overdue {
				cases = append(cases, v.CVEs.Case(id, h.Report.Kernel))
			}
			cases = slices.DeleteFunc(cases, cve.Case.Absent)
			byKernel[h.Report.Kernel] = cases
		}
		_, live := v.InEffect(h.Report)
		return slices.ContainsFunc(cases, func(c cve.Case) bool {
			return !slices.Contains(live.CVEs, string(c.Record.ID)) && exposed(&c, &h.Report)
		})
	}
}
