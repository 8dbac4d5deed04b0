package remedy

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/needs"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/engine/tally"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/vendors"
)

// method is the kind of rollout that brings a remedy. The zero value is none.
type method int

const (
	byLivePatch method = iota + 1 // or by a shield, if the subject is a CVE
	byPartialShield
	byVendor
	byRestart
	byUnitRestart
	byUpdate
	byReboot
	byForcedReboot
	byKernelUpdate
)

func (m method) drains() bool  { return m >= byRestart }
func (m method) reboots() bool { return m >= byReboot }
func (m method) updates() bool { return m == byUpdate || m == byKernelUpdate }

// choice is what one host gets, or why it gets nothing. The zero value means that it needs nothing.
type choice struct {
	method method
	vendor vendors.Name
	// overruled are the exclusions that do not count, joined by commas.
	overruled string
	// modules are those of a partial shield, joined by commas.
	modules string

	code reason.Code
	why  string
	// next are the steps that lead to a remedy, one on each line.
	next string
	// unknown is set if the host may not lack the fix.
	unknown bool
}

func unable(code reason.Code, format string, args ...any) choice {
	return choice{code: code, why: fmt.Sprintf(format, args...)}
}

func (c choice) uncertain() choice {
	c.unknown = true
	return c
}

func blocked(b *eligible.Blocker, h *host) choice {
	if b.Kind == eligible.KindNoData { // only the cause tells what to do
		return choice{code: b.Code, why: b.Reason}
	}
	return choice{code: b.Code, why: tally.Brief(b, h)}
}

var offline = choice{code: reason.HostOffline, why: "offline"}

// choose returns the least disruptive remedy for a host, by its last report.
func (p *planner) choose(h *host, own guards) choice {
	if h.Report.Boot == "" {
		return offline.uncertain()
	}
	switch p.subject.kind {
	case aKernelCVE, aLivePatch:
		return p.forKernel(h, own)
	case aVendor:
		if c := newerLevel(h); string(c.vendor) == p.subject.name {
			return c
		}
	case aUnit:
		return p.forUnit(h, own)
	case allReboots:
		return p.forReboot(h, own)
	case manyUpdates:
		return p.forUpdates(h, own)
	case allRestarts:
		return p.renew(h, own, func(*restart.Service) bool { return true })
	case anAdvisory:
		if c, decided := p.liveForAdvisory(h); decided {
			return c
		}
		return p.forPackages(h, own)
	case aPackage:
		return p.forPackages(h, own)
	}
	return choice{}
}

func newerLevel(h *host) choice {
	if v := h.Report.Vendor.Value(); v.Latest != "" && vendors.Older(v.Level, v.Latest) {
		return choice{method: byVendor, vendor: v.Name}
	}
	return choice{}
}

func (p *planner) forKernel(h *host, own guards) choice {
	task, b := p.live.Offer(h, h.Heard)
	switch {
	case p.live.Has(h):
		v := p.Inventory
		if len(h.Report.Shield.Effective()) > 0 && eligible.CoverOf(v, v.CVEs.Case(cve.ID(p.subject.name), h.Report.Kernel), h.Report) == state.ByShield {
			addHost(&p.shielded, h)
		}
		return choice{}
	case task != nil:
		return choice{method: byLivePatch}
	case p.subject.kind == aLivePatch && b.Code == reason.NoBundle:
		return choice{}
	case p.subject.kind == aLivePatch:
		return blocked(b, h)
	}
	if c := newerLevel(h); c.method != 0 {
		return c
	}
	next, updates := h.Report.Pending.Kernel, p.pendingOn(h)
	byAdvisory := len(updates) == 0 && !p.Inventory.CVEs.KnowsRelease(next) && p.subject.inKernel() && p.provenByData(h)
	c := blocked(b, h)
	switch {
	case next != "" && (byAdvisory || p.kernelFixes(cve.ID(p.subject.name), next)):
		return p.reboot(h, own, choice{method: byReboot})
	case len(updates) > 0:
		return p.update(h, own, updates)
	case next != "":
		c.why += ", and the installed kernel " + next + " is not known to have the fix"
	case b.Kind == eligible.KindRemedy:
		c.why += ", and no pending kernel update is known to have the fix"
	}
	if b.Kind == eligible.KindRemedy {
		return p.lastResort(h, c)
	}
	return c
}

// listLag is how long a host's list may still show an update that it has installed.
const listLag = 2 * time.Minute

func (p *planner) pendingOn(h *host) []*packages.Update {
	updates, d := p.subject.pending[p.list(h)], p.State.Decided(h.ID)
	if d == nil || d.Phase != rollout.Soaking || p.Now.Sub(d.Since) > listLag || d.InstallOf(d.Rollout) == nil {
		return updates
	}
	installed := p.picks.of(p.State.Rollout(d.Rollout), d.InstallOf(d.Rollout).Pick)
	return slices.DeleteFunc(slices.Clone(updates), func(u *packages.Update) bool { return slices.Contains(installed, u.Release()) })
}

func (p *planner) forPackages(h *host, own guards) choice {
	s, in := p.subject, p.installed(h)
	if updates := p.pendingOn(h); len(updates) > 0 {
		return p.update(h, own, updates)
	}
	if c := p.unoffered(h); c.code != "" {
		return c
	}
	updated := p.updatedByRollout(h)
	if in != nil && s.kind == aPackage && !s.hasSource[in] && !updated {
		return choice{}
	}
	if u := needs.UnknownOf(p.Inventory, h, p.Now); u.Code != "" && !p.provenByData(h) {
		return unable(u.Code, "its updates are unknown: %s", state.FirstLine(u.Detail)).uncertain()
	}
	switch pending := h.Report.Pending; {
	case s.filter != nil && p.list(h) != nil && len(s.filter.Undecided(p.list(h))) > 0:
		return unable(reason.UnknownAdvisory, "the server has no advisory data that tells whether it needs the fix").uncertain()
	case pending.Kernel != "" && s.inKernel(), slices.ContainsFunc(pending.Reboot, s.isPackage):
		return p.reboot(h, own, choice{method: byReboot})
	case s.inKernel(), !s.hasSource[in] && !updated:
		return choice{}
	}
	c := p.renew(h, own, s.outdated)
	if by := own.restartsNothing(); by != nil && c.method != 0 {
		return unable(reason.RestartNotOrdered, `services run old code, and policy %s has "then: nothing"; "afloat fix restart" restarts them`, by.Name)
	}
	if c == (choice{}) && restart.AnyDue(h.Report.RunningServices()) {
		addHost(&p.doubtful, h)
	}
	return c
}

func (p *planner) updatedByRollout(h *host) bool {
	return slices.ContainsFunc(p.State.Host(h.ID).Installs, func(x state.Install) bool {
		return slices.ContainsFunc(p.picks.of(p.State.Rollout(x.Rollout), x.Pick), p.subject.isSourceOf)
	})
}

// provenByData reports whether the advisory data shows that a host without a pending update has the fix installed.
func (p *planner) provenByData(h *host) bool {
	l, s := p.list(h), p.subject
	hasData := s.filter != nil && l != nil && l.Format == packages.Deb && p.installed(h) != nil
	return hasData && len(s.filter.Undecided(l)) == 0 && p.unoffered(h).code == ""
}

type software struct {
	*packages.Installed
	*packages.List
}

// unoffered returns a reason if a host lacks a fix that none of its sources offers.
func (p *planner) unoffered(h *host) choice {
	key := software{p.installed(h), p.list(h)}
	c, known := p.compared[key]
	if known {
		return c
	}
	for _, u := range p.Inventory.Updates.Advisories.Unoffered(key.Installed, key.List) {
		named := p.subject.kind == aPackage && p.subject.isPackage(u.Source)
		// Most hosts are not attached to Ubuntu Pro, and every update of such a host would fail.
		covered := p.subject.kind == manyUpdates && (!u.NeedsPro() || key.Extended)
		if named || covered || slices.ContainsFunc(u.Advisories, func(a packages.Advisory) bool { return a.Matches(p.subject.name) }) {
			c = unable(reason.FixNotOffered, `its package sources do not offer %s %s; "afloat host refresh --wait" asks them again`, u.Source, u.Fixed)
		}
	}
	p.compared[key] = c
	return c
}

func (p *planner) update(h *host, own guards, updates []*packages.Update) choice {
	c := p.install(h, own, updates)
	if c.method == byKernelUpdate {
		return p.reboot(h, own, c)
	}
	return c
}

// install returns how a host gets some updates, or the obstacle if it can get none of them.
func (p *planner) install(h *host, own guards, updates []*packages.Update) choice {
	var c, obstacle choice
	var overruled []string
	scopes := p.blocks.Local.ScopesOf(h.Labels)
	for _, u := range updates {
		by, patterns := own.exclusion(p.Inventory, p.list(h), u)
		bad, isBlocked := p.blocks.KeepsFromNextRun(h.Peers, scopes, u.Release(), u.Package) // a fix is the next run of a suspect
		switch failed, hasOwn := eligible.OwnBlockOf(p.Inventory, h, u.Release()); {
		case hasOwn:
			obstacle = unable(failed.Code, `%s has failed on the host, which has blocked it; to try again, run "%s" there`, failed.Release, eligible.UnblockOnHost(failed.Release))
		case u.Held:
			obstacle = unable(reason.PackageHeld, "%s is excluded by the host", u.Name)
		case by != nil:
			obstacle = unable(reason.PackageExcluded, "policy %s excludes %s", by.Name, u.Release().Source())
		case isBlocked:
			obstacle = unable(reason.PackageBlocked, `%s is blocked %s; to lift that, run "%s"`, u.Release(), bad.Origin(), p.blocks.AllowCommand(bad.Rollout, u.Release()))
		case packages.BringsKernel(u.Name) && own.restartsNothing() == nil:
			c.method = byKernelUpdate
		default:
			c.method = max(c.method, byUpdate)
		}
		overruled = appendNew(overruled, patterns...)
	}
	c.overruled = strings.Join(overruled, ",")
	if c.method == 0 {
		return obstacle
	}
	return c
}

// reboot returns c, unless a reboot would stop an exempt service that nothing takes out of rotation. An
// operator who selects hosts by name accepts that.
func (p *planner) reboot(h *host, own guards, c choice) choice {
	services := h.Report.Services
	named := slices.ContainsFunc(p.Select.Terms(), func(t fleet.Term) bool { return t.Op == fleet.OpIn && (t.Key == nameLabel || t.Key == idLabel) })
	if named || services != nil && services.Drained {
		return c
	}
	if exempt := own.rules().Protected(services.List()); len(exempt) > 0 {
		return unable(reason.RestartNever, "a reboot would stop the exempt %s, and the host has no drain; to accept that, select it by name", some(exempt))
	}
	return c
}

// renew returns the remedy for some of a host's services that run old code.
func (p *planner) renew(h *host, own guards, concerned func(*restart.Service) bool) choice {
	services := h.Report.RunningServices()
	if !restart.AnyDue(services) {
		return choice{}
	}
	var restarts, reboots, obstacle choice
	outcome := own.rules().Needed(services)
	for i := range services {
		switch code := outcome.CodeOf(services[i].Unit); {
		case !services[i].Due() || !concerned(&services[i]):
		case code == "":
			restarts.method = byRestart
		case code == reason.RestartByReboot && p.subject.kind != allRestarts:
			reboots = p.reboot(h, own, choice{method: byReboot})
		default:
			obstacle = unable(code, "%s runs old code, and is not restarted: %s", services[i].Unit, restart.Why(code))
		}
	}
	return cmp.Or(restarts, reboots, obstacle)
}

// forUnit renews a service that the operator has named, which overrules its exemption in policies.
func (p *planner) forUnit(h *host, own guards) choice {
	s := serviceOf(h, p.subject.name)
	switch {
	case s == nil || s.Stale == "":
		return choice{}
	case s.Exempt == reason.RestartNeverHost || s.Exempt == reason.RestartUserUnit:
		return unable(s.Exempt, "only a command on the host can restart it: %s", restart.Why(s.Exempt))
	case s.Exempt == reason.RestartRefused || restart.Default(s.Unit) == reason.RestartByReboot:
		return p.reboot(h, own, choice{method: byForcedReboot})
	case s.Unit == restart.Manager:
		return choice{method: byRestart}
	}
	return choice{method: byUnitRestart}
}
