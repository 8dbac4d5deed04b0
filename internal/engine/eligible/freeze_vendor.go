package eligible

import (
	"cmp"
	"time"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/vendors"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// levels returns the vendor's level for each kernel release: the policy's, or else the newest according
// to most of the selected hosts. A tie goes to the newer level.
func levels(v *inventory.Inventory, p *policy.Policy, now time.Time) map[string]string {
	type vote struct{ release, level string }
	votes, chosen := map[vote]int{}, map[string]string{}
	for _, id := range v.Hosts() {
		h := v.Host(id)
		has, release := h.Report.Vendor.Value(), h.Report.Kernel.Release
		offered := string(has.Name) == p.Target.Name && has.Latest != "" && !vendors.Older(has.Latest, p.Target.Level)
		if !offered || !hasVote(p, h, now) || !h.Report.Can(wire.ActionVendor) {
			continue
		}
		level := cmp.Or(p.Target.Level, has.Latest)
		best, known := chosen[release]
		full := !known && len(chosen) == maxLines
		if _, err := vendors.ParseOrder(p.Target.VendorOrder(release, level).String()); err != nil || full {
			continue
		}
		votes[vote{release, level}]++
		lead := votes[vote{release, level}] - votes[vote{release, best}]
		winsTie := lead == 0 && vendors.Older(best, level)
		if lead > 0 || winsTie {
			chosen[release] = level
		}
	}
	return chosen
}
