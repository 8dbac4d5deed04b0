package sim

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// If a target depends on what hosts report, another updater installs each release of the archive and
// restarts nothing. Hosts then need a restart and a reboot. Every fourth release has a new kernel.
const releasesPerKernel = 4

var simulatedFacts = wire.Facts{OS: simulatedPlatform.OS, Release: simulatedPlatform.Release, Arch: simulatedPlatform.Arch, SecureBoot: "false"}

// needsFacts reports whether a run depends on facts. Otherwise hosts report none, which saves memory.
func needsFacts(orders []ordered) bool {
	return slices.ContainsFunc(orders, func(o ordered) bool {
		return o.read.Target.PerHost() || o.read.Kexec || o.read.SoftReboot || slices.ContainsFunc(o.read.Selectors(), fleet.Selector.UsesFacts)
	})
}

// described returns the hosts with the facts that they report at first among their labels.
func (f Fleet) described() []host {
	hosts, facts := f.hosts(), map[*Group]fleet.Labels{}
	for i := range hosts {
		h := &hosts[i]
		if facts[h.group] == nil {
			r := wire.Report{Facts: simulatedFacts, Kernel: *h.kernel, Pending: wire.Pending{Reboot: []string{"libc6"}}}
			facts[h.group] = fleet.Labels(nil).WithFacts(r.Selectable())
		}
		maps.Copy(h.labels, facts[h.group])
	}
	return hosts
}

var kernelNumber = regexp.MustCompile(`^([0-9.]+-)([0-9]{1,6})(.*)$`)

// newestKernel returns the newest release for a group's hosts. A release without a build number has no successor.
func (a *archive) newestKernel(g *Group) string {
	m := kernelNumber.FindStringSubmatch(g.id.Release)
	if m == nil || !a.unattended {
		return g.id.Release
	}
	n, _ := strconv.Atoi(m[2]) // the pattern has matched digits
	return fmt.Sprint(m[1], n+1+a.releases/releasesPerKernel, m[3])
}

// describe adds the host's facts, updates and needs to its report.
func (h *host) describe(s *shard, r *wire.Report, now time.Duration) {
	r.Updates = h.updates(s, now)
	if s.w.facts {
		r.Facts, r.BootWays = simulatedFacts, h.bootWays()
		if h.pkgs != nil && h.pkgs.repository.ReleasePackage != "" {
			on := h.pkgs.platform()
			r.Facts.OS, r.Facts.Release = on.OS, on.Release
		}
		r.Facts.Role = s.w.roles[h.i]
		if h.m != nil && h.m.rebooted.Value().Nonce == h.j.Desired.Nonce {
			r.Rebooted = h.m.rebooted
		}
		if h.rebootedFor == 0 { // all hosts start old enough for target.uptime
			for i := range s.w.orders {
				r.UptimeS += s.w.orders[i].read.Target.Uptime.Seconds()
			}
		}
	}
	a := s.w.archive
	if !s.w.facts || a != nil && !a.unattended {
		return
	}
	if h.rebootedFor <= a.published() {
		r.Pending.Reboot = []string{"libc6"}
	}
	if h.restartedFor <= a.published() {
		r.Pending.Restart = []string{h.unit()}
	}
	if h.parts != nil {
		r.Pending.Kernel = h.parts.pendingKernel
	}
	if a != nil && kernel.Later(a.newestKernel(h.group), h.kernel.Release) {
		r.Pending.Kernel = a.newestKernel(h.group)
	}
}

// published returns the number of releases so far. The archive may be nil.
func (a *archive) published() int32 {
	if a == nil {
		return 0
	}
	return int32(a.releases)
}

// restarted notes that the host's services run current code.
func (h *host) restarted(s *shard, _ string) error {
	h.restartedFor = s.w.archive.published() + 1
	return nil
}

// met reports whether the host has acted on a target that depends on its report.
func (h *host) met(a *archive, t policy.Target) bool {
	if t.Kind().Effect == wire.NewBoot && a.newestKernel(h.group) != h.group.id.Release {
		return h.kernel.Release != h.group.id.Release
	}
	return h.j.LastExecuted != ""
}

// needDrills are the drills of the targets that depend on what hosts report.
func needDrills() []Drill {
	return []Drill{
		{Name: "reboot-needed", Story: "the server crashes while hosts that need it reboot, and 10% of the messages are lost",
			Faults: []string{"server-crash@66m+2m", "lost:10%"}, Ends: rollout.PhaseComplete, Policy: "name: drill\ntarget: {reboot: needed}\nunavailable: 10%\n"},
		{Name: "bad-kernel", Story: "the latest kernel crashes every host",
			Faults: []string{"crash-on-apply"}, Ends: rollout.PhaseReverted, MostExposed: 0.25, Policy: "name: drill\ntarget: {kernel: latest}\nunavailable: 10%\n"},
	}
}
