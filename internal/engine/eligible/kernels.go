package eligible

import (
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// maxLines keeps hosts that invent platforms from filling the record.
const maxLines = 100

// KernelLine names the hosts that take the same kernel updates: one platform and one flavour.
func KernelLine(r *wire.Report) string {
	return r.Facts.Platform().String() + " " + kernel.Flavour(r.Kernel.Release)
}

// frozenKernel returns the kernel that the rollout has frozen for a host's line, or "". Each minor
// release has a line, because a host may be locked to one. A host that has since reached a minor
// release without a line gets the newest kernel of its major release that is not newer than its own offer.
func (e *Terms) frozenKernel(r *wire.Report) (release string) {
	own, l := e.Rollout.Kernels[KernelLine(r)], e.v.Updates.List(r.Updates.Digest)
	if own != "" || l == nil || !r.Facts.Platform().LikeRHEL() {
		return own
	}
	for line, frozen := range e.Rollout.Kernels {
		f := strings.SplitN(line, " ", 4)
		if len(f) < 4 || kernel.Later(frozen, l.Kernel) {
			continue
		}
		sameMajor := r.Facts.Platform().Same(packages.Platform{OS: f[0], Release: f[1], Arch: f[2]})
		newest := release == "" || kernel.Later(frozen, release)
		if sameMajor && newest && f[3] == kernel.Flavour(r.Kernel.Release) {
			release = frozen
		}
	}
	return release
}

// kernels returns, for each line, the newest kernel according to most of its selected hosts.
// A tie goes to the newer release. One host with a stale or false list therefore cannot decide it.
func kernels(v *inventory.Inventory, p *policy.Policy, now time.Time) map[string]string {
	type vote struct{ line, release string }
	votes, chosen := map[vote]int{}, map[string]string{}
	for _, id := range v.Hosts() {
		h := v.Host(id)
		l := v.Updates.List(h.Report.Updates.Digest)
		if l == nil || !hasVote(p, h, now) || wire.CheckKernelName(l.Kernel) != nil {
			continue
		}
		line := KernelLine(&h.Report)
		best, known := chosen[line]
		full := !known && len(chosen) == maxLines
		if full || kernel.Flavour(l.Kernel) != kernel.Flavour(h.Report.Kernel.Release) {
			continue
		}
		votes[vote{line, l.Kernel}]++
		lead := votes[vote{line, l.Kernel}] - votes[vote{line, best}]
		winsTie := lead == 0 && kernel.Later(l.Kernel, best)
		if lead > 0 || winsTie {
			chosen[line] = l.Kernel
		}
	}
	return chosen
}

// hasVote reports whether a host's offer counts when a rollout freezes a version. That of an offline host may be stale.
func hasVote(p *policy.Policy, h *inventory.HostStatus, now time.Time) bool {
	return p.Select.Matches(h.Labels) && !h.QuietFor(p.Timeouts.Silent, now)
}
