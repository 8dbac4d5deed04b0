package main

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/sim"
)

const (
	// revertibleFor is how long a change can be reverted.
	revertibleFor = 2 * week
	// stopsWithin is how long after a crash the hosts that were already admitted may still get the change.
	stopsWithin = 10 * time.Minute
	// clearedWithin is how long after the last crash another change may stay under suspicion.
	clearedWithin = 3 * day
	// partPackages stands for the packages where a part is named.
	partPackages sim.Part = "packages"
)

// partVersion is a version of a part, or of the package that name gives.
type partVersion struct {
	part          sim.Part
	name, version string
}

func (v partVersion) String() string {
	return strings.Join(strings.Fields(string(v.part)+" "+v.name+" "+v.version), " ")
}

// delivery is a change that a rollout has made to a host.
type delivery struct {
	partVersion
	host    int
	rollout string
	at      time.Time
}

// outbreak follows a version that crashes its hosts.
type outbreak struct {
	hosts   []int     // that it has crashed
	first   time.Time // crash
	reached int       // hosts
	// suspects are the rollouts of other kernel code that was under watch on a host when it first crashed.
	suspects []string
}

// tiedToKernel reports whether a boot into another kernel replaces a part.
func tiedToKernel(p sim.Part) bool {
	return p == sim.PartKernel || p == sim.PartLive || p == sim.PartVendor
}

// inEffect reports whether nothing has reverted or replaced a change.
func (a *auditor) inEffect(d delivery) bool {
	if a.hosts[d.host].removed {
		return false
	}
	if d.part == partPackages {
		reinstalled := a.truth[d.host].since[d.name].After(d.at) // that is another delivery
		return a.agents.Updated(d.host, d.name) == d.version && !reinstalled
	}
	if tiedToKernel(d.part) && d.at.Before(a.truth[d.host].kernelSince) {
		return false
	}
	return slices.Contains(a.agents.Runs(d.host, d.part), d.version)
}

// crashes reports whether a version crashes any host.
func (a *auditor) crashes(v partVersion) bool {
	if release, isKernel := strings.CutPrefix(v.name, kernelPackage); isKernel {
		v = partVersion{part: sim.PartKernel, version: release}
	}
	return slices.ContainsFunc(a.agents.Panics(), func(p sim.Panic) bool { return p.Part == v.part && p.Version == v.version })
}

// crashingOn returns the crashing version that a host runs, if any.
func (a *auditor) crashingOn(i int) (partVersion, bool) {
	for _, p := range a.agents.Panics() {
		if slices.Contains(a.agents.Runs(i, p.Part), p.Version) && sim.Match(p.Hosts, a.hosts[i].name) {
			return partVersion{part: p.Part, version: p.Version}, true
		}
	}
	return partVersion{}, false
}

// observeHost follows the true state of a host. It is called whenever the host has news.
func (a *auditor) observeHost(i int) {
	a.addHosts()
	t, state, order := a.truth[i], a.agents.State(i), a.hosts[i].orders.Desired
	if state.Drains > t.state.Drains {
		a.checkQuorum(i)
	}
	a.checkRate(i, order)
	if len(a.hosts[i].last.Troubles) > 0 {
		t.troubled = a.now()
	}
	if state.Boots != t.state.Boots {
		t.booted = a.now()
	}
	if state.Panics > t.state.Panics {
		a.noteCrash(i, partVersion{part: state.LastPanic.Part, version: state.LastPanic.Version})
	}
	t.state, t.rollouts[order.Rollout] = state, true
	if release := a.agents.Runs(i, sim.PartKernel)[0]; release != t.kernel {
		t.kernel, t.kernelSince, t.newest[sim.PartLive], t.newest[sim.PartVendor] = release, a.now(), "", ""
		maps.DeleteFunc(t.had, func(v partVersion, _ bool) bool { return v.part == sim.PartLive || v.part == sim.PartVendor })
	}
	for _, part := range sim.Parts {
		for _, version := range a.agents.Runs(i, part) {
			v := partVersion{part: part, version: version}
			if t.had[v] {
				continue
			}
			t.had[v] = true
			if part == sim.PartShield || t.newest[part] == "" || newer(version, t.newest[part]) { // otherwise it is a revert
				t.newest[part] = version
				a.delivered(delivery{v, i, a.rolloutOf(i, part), a.now()})
			}
		}
	}
}

// rolloutOf returns the rollout that has just changed a part of a host, or "".
func (a *auditor) rolloutOf(i int, part sim.Part) string {
	order := a.hosts[i].orders.Desired
	if part == sim.PartLive && order.Action != wire.ActionLive {
		return ""
	}
	for _, r := range a.replacing {
		if part == sim.PartImage && r.heir == i && newer(a.truth[i].newest[part], a.truth[r.old].newest[part]) {
			return a.hosts[r.old].orders.Desired.Rollout
		}
	}
	return order.Rollout
}

func (a *auditor) delivered(d delivery) {
	if d.rollout == "" {
		return
	}
	if a.deliveries = append(a.deliveries, d); !slices.Contains(a.brought[d.rollout], d.partVersion) {
		a.brought[d.rollout] = append(a.brought[d.rollout], d.partVersion)
	}
	if d.part == partPackages || !a.crashes(d.partVersion) {
		return
	}
	a.guilty[d.rollout] = true
	o := a.outbreak(d.partVersion, d.host)
	if o.reached++; len(o.hosts) > 0 && o.reached > canaries && a.now().Sub(later(o.first, a.serverStarted)) > stopsWithin {
		a.violated(stopped, "rollout %s gave %s to %s, although it has crashed hosts since %s", d.rollout, d.partVersion, a.hosts[d.host].name, o.first.Format(time.Stamp))
	}
}

// outbreak returns that of a version on a host. A vendor's level is another patch for each kernel.
func (a *auditor) outbreak(v partVersion, host int) *outbreak {
	if v.part == sim.PartVendor {
		v.name = a.truth[host].kernel
	}
	if a.outbreaks[v] == nil {
		a.outbreaks[v] = &outbreak{}
	}
	return a.outbreaks[v]
}

func (a *auditor) noteCrash(i int, v partVersion) {
	o := a.outbreak(v, i)
	if len(o.hosts) == 0 {
		o.first = a.now()
		a.counts.outbreaks++
	}
	if !slices.Contains(o.hosts, i) {
		o.hosts = append(o.hosts, i)
		o.suspects = append(o.suspects, a.otherSuspects(i)...)
	}
	a.lastPanic, a.truth[i].broke, a.truth[i].crashed = a.now(), a.now(), a.now()
	a.noteHarm(i, true)
}

// otherSuspects returns the rollouts that have recently given a host harmless kernel code.
func (a *auditor) otherSuspects(i int) (ids []string) {
	for _, d := range a.deliveries {
		if d.host != i || d.part == partPackages || d.part == sim.PartShield || a.crashes(d.partVersion) {
			continue
		}
		if r := a.rollout(d.rollout); a.now().Sub(d.at) <= day || r.ID != "" && !r.Ended {
			ids = append(ids, d.rollout)
		}
	}
	return ids
}

// tied reports whether a rollout is a suspect for the crashes of another one that has not been reverted.
func (a *auditor) tied(id string) bool {
	for v, o := range a.outbreaks {
		v.name = "" // see outbreak
		undecided := func(r api.Rollout) bool { return slices.Contains(a.brought[r.ID], v) && !goesBack(r) }
		if slices.Contains(o.suspects, id) && slices.ContainsFunc(a.rollouts, undecided) {
			return true
		}
	}
	return false
}

// crashExcuse returns why the gate's rules leave crashing code on a host, or "".
func (a *auditor) crashExcuse(i int) excuse {
	v, crashing := a.crashingOn(i)
	if crashing && slices.ContainsFunc(a.outbreak(v, i).suspects, func(id string) bool { return a.stopExcuse(a.rollout(id)) != "" }) {
		return ambiguous
	}
	return ""
}

// checkCrashes finds hosts that are left to crash, and rollouts that stay held for the crashes of another.
func (a *auditor) checkCrashes() {
	for i, t := range a.truth {
		v, crashing := a.crashingOn(i)
		if !crashing || a.isDown(i) || len(a.outbreak(v, i).hosts) == 0 {
			continue
		}
		o, delays := a.outbreak(v, i), []delay{t.guarded, {t.lastDown, hostFault}}
		for _, p := range a.policies {
			delays = append(delays, p.forbidden)
		}
		if why := a.crashExcuse(i); why != "" {
			a.grant(why)
		} else if a.overdue(o.first, within(day), delays...) {
			a.violated(stopped, "%s still runs %s, which has crashed hosts since %s", a.hosts[i].name, v, o.first.Format(time.Stamp))
		}
	}
	for _, r := range a.rollouts {
		innocent := a.stopExcuse(r) == "" && slices.Contains(crashHolds, reason.Code(r.Code))
		if innocent && r.State == api.RolloutHeld && !a.lastPanic.IsZero() && a.now().Sub(a.lastPanic) > clearedWithin {
			a.violated(stopped, "rollout %s (%s) is still held by %s, although it crashes no host", r.ID, r.Target, r.Code)
		}
	}
}

// wanted returns what a policy of another kind than packages still has to do on a host. The version
// is empty for a restart, and for a reboot into the same kernel.
func (a *auditor) wanted(p *standingPolicy, i int) (v partVersion, lacks bool) {
	state, t := a.agents.State(i), p.Target
	switch {
	case t.Action == policy.Restart:
		return v, t.Name == wire.Needed && state.NeedsRestart
	case t.Action == policy.Reboot:
		return partVersion{part: sim.PartKernel, version: state.PendingKernel}, t.Name == wire.Needed && (state.NeedsReboot || state.PendingKernel != "")
	case t.Action == policy.Kernel && t.Name == wire.Installed:
		v = partVersion{part: sim.PartKernel, version: state.PendingKernel}
	case t.Action == policy.Kernel && t.Name == wire.Latest:
		v = partVersion{part: sim.PartKernel, version: a.repository.Kernel}
	case t.Feed != "" && len(a.cves) > 0:
		last := len(a.cves) - 1
		return partVersion{part: sim.PartLive, version: feedPatch(last + 1)}, a.exposed(i, last)
	case t.Action == policy.Vendor:
		v = partVersion{part: sim.PartVendor, version: state.OfferedLevel}
	case t.Action == policy.Module, t.Action == policy.Shield:
		v = partVersion{part: sim.Part(t.Action), version: t.Name}
	case t.Action == policy.Replace:
		v = partVersion{part: sim.PartImage, version: t.Name}
	}
	return v, v.version != "" && !slices.Contains(a.agents.Runs(i, v.part), v.version)
}

// exposed reports whether a host lacks the fix for the CVE with an index.
func (w *world) exposed(i, cve int) bool {
	return w.livePatches[w.agents.State(i).Live] <= cve && w.cves[cve].affects(w.agents.Runs(i, sim.PartKernel)[0])
}

// twin returns the package of a kernel, the kernel of a package, and any other version itself.
func (v partVersion) twin() partVersion {
	if release, isKernel := strings.CutPrefix(v.name, kernelPackage); isKernel {
		return partVersion{part: sim.PartKernel, version: release}
	}
	if v.part == sim.PartKernel {
		return partVersion{partPackages, kernelPackage + v.version, kernelPackageVersion}
	}
	return v
}

// versionExcuse returns why no host has to get a version, or "".
func (a *auditor) versionExcuse(v partVersion) excuse {
	switch {
	case a.crashes(v):
		return changeBad
	case a.reverted[v], a.reverted[v.twin()]:
		return changeReverted
	}
	return ""
}

// gap is a time in which a host lacks the target of a policy.
type gap struct {
	since   time.Time
	version partVersion
	blocked delay
}

// noteGaps follows what the policies of other kinds than packages owe a host.
func (a *auditor) noteGaps(i int) {
	h, t := a.hosts[i], a.truth[i]
	for _, p := range a.policies {
		if p.updatesPackages() || !p.Select.Matches(h.labels) {
			continue
		}
		v, lacks := a.wanted(p, i)
		if !lacks {
			delete(t.gaps, p.Name)
			continue
		}
		if t.gaps[p.Name] == nil {
			t.gaps[p.Name] = &gap{since: a.now()}
		}
		g := t.gaps[p.Name]
		g.version = v
		if why := a.versionExcuse(v); why != "" {
			g.blocked, a.unhealthy = delay{a.now(), why}, a.now()
		} else if stop := a.stoppedVersions[v]; stop.at.After(g.blocked.at) {
			g.blocked = stop
		}
	}
}

func (a *auditor) checkGaps(i int) {
	for name, g := range a.truth[i].gaps {
		p := a.policy(name)
		if p != nil && a.overdue(g.since, p.afterTwoRuns, append(a.delays(p, i, false), g.blocked, a.stops[name])...) {
			a.violated(arrives, "%s lacks %s (%s) after two runs of policy %s since %s", a.hosts[i].name, p.Target, g.version, name, g.since.Format(time.Stamp))
		}
	}
}
