package main

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/model/packages"
)

const (
	// offlineAfter is the documented silence after which a host is offline.
	offlineAfter = 2 * time.Minute
	// bootSettles is how long after a boot or a loss of power the server may not know what a host runs.
	bootSettles = offlineAfter + 10*time.Second
)

// ledger is the independent count: what each host lacks and has received, from the true state of the
// simulated hosts. It reads nothing of the server, and shares no code with engine/needs, history or explain.
type ledger struct {
	*world
	accounts []*account // in the order of hosts
	// settled is when the server must know all that has happened.
	settled time.Time
	seen    happenings
}

// happenings show that a scenario had something to compare.
type happenings struct {
	packageReverts, liveReverts int
	reloads                     int // of a live patch after a boot
}

// account is the ledger's record of one host. It stands still while the host is down.
type account struct {
	joined time.Time
	online bool
	boots  int
	stale  bool
	// reboot and restart are set while they are pending.
	reboot, restart bool
	pending         []packages.Update
	// unlisted is set while the server cannot have the list of those.
	unlisted bool
	packages map[string]*packageAccount
	// patches are the live patches that the host has loaded and not reverted. Each replaced the one before.
	patches []loaded
	// bare is since when the host has run less than the last of them, or zero.
	bare time.Time
	// orderedNone is set if its orders before the current step were to run no live patch.
	orderedNone bool
}

type packageAccount struct {
	installed string
	// offers are the security updates that the host has been offered, oldest first.
	offers []offer
	// fixes are the installations that left no security update pending, and were not undone.
	fixes []offer
}

type loaded struct {
	cves    int // it fixes so many of the first CVEs
	at      time.Time
	rollout string
}

// lack is one need of a host.
type lack struct {
	kind, subject string
	// severity is "" if it fixes no vulnerability. Such a need has no start and no deadline.
	severity string
	since    time.Time
}

// restarted notes a start of the server. It must listen before it knows which hosts are offline, and
// knows only their security updates until any host sends the same list.
func (l *ledger) restarted() {
	l.settled = l.now().Add(bootSettles)
	for _, a := range l.accounts {
		a.unlisted = !a.online
	}
}

// observe is called after each step.
func (l *ledger) observe() {
	now := l.now()
	for i := range l.hosts {
		if i == len(l.accounts) {
			l.accounts = append(l.accounts, &account{joined: now, packages: map[string]*packageAccount{}})
		}
		a, state, online := l.accounts[i], l.agents.State(i), l.agents.Online(i)
		if online != a.online || online && state.Boots != a.boots {
			l.settled, a.bare = now.Add(bootSettles), time.Time{}
		}
		if a.online = online; !online {
			continue
		}
		a.boots, a.reboot, a.restart = state.Boots, state.NeedsReboot, state.NeedsRestart
		a.stale = !l.agents.PackageFaults(i).StaleSince.IsZero()
		l.observePackages(i)
		for _, other := range l.accounts {
			other.unlisted = other.unlisted && !reflect.DeepEqual(other.pending, a.pending)
		}
		if a.orderedNone && state.Live == "" && !state.Transition && len(a.patches) > 0 { // it has reverted all
			a.patches, l.seen.liveReverts = nil, l.seen.liveReverts+1
		}
		l.observeLivePatch(i, l.livePatches[state.Live])
		a.orderedNone = l.hosts[i].orders.Desired.Live == ""
	}
}

func newer(a, b string) bool { return packages.Deb.Compare(a, b) > 0 }

func (l *ledger) observePackages(i int) {
	a := l.accounts[i]
	before := a.pending
	a.pending = l.agents.Pending(i)
	for _, u := range a.pending {
		if !u.Security {
			continue
		}
		p := a.packages[u.Name]
		if p == nil {
			p = &packageAccount{installed: u.Installed}
			a.packages[u.Name] = p
		}
		if n := len(p.offers); n == 0 || p.offers[n-1].version != u.Version {
			p.offers = append(p.offers, offer{u.Version, l.now()})
		}
	}
	for name, p := range a.packages {
		version := l.agents.Updated(i, name)
		if version == "" || version == p.installed {
			continue
		}
		named := func(u packages.Update) bool { return u.Name == name }
		if newer(p.installed, version) {
			l.seen.packageReverts++
			p.fixes = slices.DeleteFunc(p.fixes, func(f offer) bool { return newer(f.version, version) })
		} else if slices.ContainsFunc(before, named) && !slices.ContainsFunc(a.pending, named) {
			p.fixes = append(p.fixes, offer{version, l.now()})
		}
		p.installed = version
	}
}

// neededSince returns when a host was first offered a version after its last lasting fix. An installation that leaves
// a newer security update pending does not end the need, but dates it from the first offer of that to any host.
func (l *ledger) neededSince(a *account, name string) time.Time {
	p, fixed := a.packages[name], baseVersion
	if n := len(p.fixes); n > 0 {
		fixed = p.fixes[n-1].version
	}
	since := p.firstOfferAfter(fixed)
	if !newer(p.installed, fixed) {
		return since
	}
	var appeared time.Time
	for _, other := range l.accounts {
		if at := other.packages[name].firstOfferAfter(p.installed); !at.IsZero() {
			appeared = earlier(cmp.Or(appeared, at), at)
		}
	}
	return later(since, appeared)
}

// firstOfferAfter returns the zero time if no newer version was offered. The account may be nil.
func (p *packageAccount) firstOfferAfter(version string) time.Time {
	if p == nil {
		return time.Time{}
	}
	i := slices.IndexFunc(p.offers, func(o offer) bool { return newer(o.version, version) })
	if i < 0 {
		return time.Time{}
	}
	return p.offers[i].at
}

// patched returns how many of the first CVEs the host's live patch fixes.
func (a *account) patched() int {
	if len(a.patches) == 0 {
		return 0
	}
	return a.patches[len(a.patches)-1].cves
}

// observeLivePatch takes in how many CVEs a host has fixed now. A patch that is back soon after a boot was never lost.
func (l *ledger) observeLivePatch(i, cves int) {
	a, now := l.accounts[i], l.now()
	switch {
	case cves > a.patched():
		a.patches, a.bare = append(a.patches, loaded{cves, now, l.hosts[i].orders.Desired.Rollout}), time.Time{}
	case cves == a.patched():
		if !a.bare.IsZero() {
			l.seen.reloads++
		}
		a.bare = time.Time{}
	case a.bare.IsZero():
		a.bare, l.settled = now, now.Add(bootSettles)
	case now.Sub(a.bare) >= bootSettles:
		l.seen.liveReverts++
		a.patches, a.bare = slices.DeleteFunc(a.patches, func(p loaded) bool { return p.cves > cves }), time.Time{}
		l.observeLivePatch(i, cves)
	}
}

func (c kernelCVE) severity() string {
	if c.exploited {
		return "critical"
	}
	return "high"
}

// needed returns since when a host without a fix needs one, or the zero time.
func (c kernelCVE) needed() time.Time {
	if c.exploited {
		return c.published
	}
	return c.fixed
}

// lacks returns the needs of a host. taken reports whether a scheduled policy takes an update.
func (l *ledger) lacks(i int, taken func(*host, packages.Update) bool) (all []lack) {
	a := l.accounts[i]
	for _, u := range a.pending {
		if u.Security {
			all = append(all, lack{"update", u.Name, "unrated", l.neededSince(a, u.Name)})
		} else if !a.unlisted && taken(l.hosts[i], u) {
			all = append(all, lack{kind: "update", subject: u.Name})
		}
	}
	for _, c := range l.cves[a.patched():] {
		if since := c.needed(); !since.IsZero() {
			all = append(all, lack{"live-patch", string(c.id), c.severity(), later(since, a.joined)})
		}
	}
	if a.reboot {
		all = append(all, lack{kind: "reboot", subject: "reboot"})
	}
	if a.restart && !a.reboot { // a reboot restarts all services
		all = append(all, lack{kind: "restart", subject: "restart"})
	}
	return all
}

// received returns how often a host has received lasting fixes of a severity since a time. Those of one moment count once.
func (l *ledger) received(i int, severity string, since time.Time) int {
	a, moments := l.accounts[i], map[time.Time]bool{}
	for _, p := range a.packages {
		for _, f := range p.fixes {
			moments[f.at] = moments[f.at] || severity == "unrated"
		}
	}
	had := 0
	for _, p := range a.patches {
		moments[p.at] = moments[p.at] || slices.ContainsFunc(l.cves[had:p.cves], func(c kernelCVE) bool { return c.severity() == severity })
		had = p.cves
	}
	maps.DeleteFunc(moments, func(at time.Time, counts bool) bool { return !counts || at.Before(since) })
	return len(moments)
}
