package remedy

import (
	"cmp"
	"slices"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/needs"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/restart"
)

// This file has the fixes that name no package: all security updates, all updates, and a reboot on request.

func (f Fleet) identifyUpdates(s *subject, hosts []*host) {
	s.kind = manyUpdates
	s.filter = eligible.FilterOf(f.Inventory, &policy.Policy{Target: policy.Target{Action: policy.Packages, Name: s.name}})
	f.findPackages(s, hosts)
}

// forUpdates does what the host's policies would do in their next run. An update that someone
// has excluded is no failure of the fix, and a kernel is booted only if a policy reboots.
func (p *planner) forUpdates(h *host, own guards) choice {
	var wanted []*packages.Update
	var obstacle choice
	for _, u := range p.pendingOn(h) {
		c := p.install(h, own, []*packages.Update{u})
		switch {
		case c.method != 0:
			wanted = append(wanted, u)
			continue
		case c.code != reason.PackageExcluded && c.code != reason.PackageHeld:
			obstacle = c
		}
		p.warnLeftOut(c)
	}
	if c := p.unoffered(h); c.code != "" {
		obstacle = cmp.Or(obstacle, c)
		p.warnLeftOut(c)
	}
	reboots := slices.ContainsFunc(own, func(g *guard) bool {
		return g.Packages.Then == packages.ThenRestartOrReboot || g.Packages.Then == packages.ThenReboot
	})
	if len(wanted) > 0 {
		c := p.install(h, own, wanted)
		if c.method == byKernelUpdate && (!reboots || p.reboot(h, own, c).method == 0) {
			c.method = byUpdate
		}
		return c
	}
	if h.Report.Pending.NeedsReboot() && len(p.hosts) == 1 {
		p.warn(`installed updates take effect after a reboot; next: "afloat host reboot %s"`, h.Handle())
	}
	if u := needs.UnknownOf(p.Inventory, h, p.Now); u.Code != "" {
		return unable(u.Code, "its updates are unknown: %s", state.FirstLine(u.Detail)).uncertain()
	}
	if c := p.renew(h, own, func(*restart.Service) bool { return true }); c.method == byRestart && own.restartsNothing() == nil {
		return c
	}
	return obstacle
}

func (p *planner) warnLeftOut(c choice) {
	if len(p.out.Warnings) < maxLeft {
		p.warn("left out: %s", c.why)
	}
}

// forReboot returns the reboot of a host that needs one, or that is still in the boot which the request names.
func (p *planner) forReboot(h *host, own guards) choice {
	switch {
	case p.Boot != "" && h.Report.Boot == p.Boot:
		return p.reboot(h, own, choice{method: byForcedReboot})
	case p.Boot == "" && h.Report.Pending.NeedsReboot():
		return p.reboot(h, own, choice{method: byReboot})
	}
	return choice{}
}
