package eligible

import (
	"time"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// maxLines keeps hosts that invent platforms from filling the record.
const maxLines = 100

// KernelLine names the hosts that take the same kernel updates: one platform and one flavour.
func KernelLine(r *wire.Report) string {
	return r.Facts.Platform().String() + " " + kernel.Flavour(r.Kernel.Release)
}

// kernels returns, for each line, the newest kernel according to most of its selected hosts.
// A tie goes to the newer release. One host with a stale or false list therefore cannot decide it.
func kernels(v *inventory.Inventory, p *policy.Policy, now time.Time) map[string]string {
	type vote struct{ line, release string }
	votes, chosen := map[vote]int{}, map[string]string{}
	for _, id := range v.Hosts() {
		h := v.Host(id)
		l := v.Updates.List(h.Report.Updates.Digest)
		if l == nil || !p.Select.Matches(h.Labels) || h.QuietFor(p.Timeouts.Silent, now) || wire.CheckKernelName(l.Kernel) != nil {
			continue
		}
		line := KernelLine(&h.Report)
		best, known := chosen[line]
		if !known && len(chosen) == maxLines || kernel.Flavour(l.Kernel) != kernel.Flavour(h.Report.Kernel.Release) {
			continue
		}
		votes[vote{line, l.Kernel}]++
		if lead := votes[vote{line, l.Kernel}] - votes[vote{line, best}]; lead > 0 || lead == 0 && kernel.Later(l.Kernel, best) {
			chosen[line] = l.Kernel
		}
	}
	return chosen
}
