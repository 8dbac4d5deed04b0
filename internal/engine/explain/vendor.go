package explain

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/vendors"
)

var revertNotes = map[vendors.Revert]string{
	vendors.RevertLive:   "a revert is live, without a reboot",
	vendors.RevertReboot: "a revert needs a reboot, which stays within the limits and leaves the host without a live patch",
	vendors.RevertNever:  "warning: a revert is not possible, because reboots are not enabled or the vendor no longer offers the current level",
}

// VendorNotes returns what a rollout of a vendor's live patches would apply, how hosts would revert
// it, and which hosts update themselves. It returns nothing for other targets.
func VendorNotes(s *state.State, v *inventory.Inventory, p *policy.Policy, now time.Time) (notes []string) {
	if p.Target.Action != policy.Vendor {
		return nil
	}
	draft := eligible.Draft(s, v, p, now)
	terms, hosts := eligible.NewTerms(s, v, draft, now), map[string][]fleet.HostID{}
	for _, id := range v.Hosts() {
		h := v.Host(id)
		if !p.Select.Matches(h.Labels) {
			continue
		}
		var about []string
		if task, _ := terms.Offer(h, h.Heard); task != nil {
			release := h.Report.Kernel.Release
			about = []string{fmt.Sprintf("%s level %s for kernel %s", p.Target.Name, draft.Kernels[release], release), revertNotes[eligible.VendorRevert(&h.Report)]}
		}
		if auto := h.Report.Vendor.Value().AutoUpdate; auto != "" {
			about = append(about, "warning: live patches are also applied by "+auto+", which can overtake the waves")
		}
		for _, note := range about {
			hosts[note] = append(hosts[note], id)
		}
	}
	const maxNotes = 120 // hosts choose the text
	for _, note := range slices.Sorted(maps.Keys(hosts))[:min(len(hosts), maxNotes)] {
		ids := hosts[note]
		notes = append(notes, fmt.Sprintf("%s: %s (%s)", note, fleet.Count(len(ids)), gate.SomeOf(ids, len(ids), v.Name)))
	}
	return notes
}
