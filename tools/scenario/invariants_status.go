package main

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// fault is a true reason why a host does not get a fix.
type fault string

const (
	offline      fault = "offline"
	stale        fault = "stale lists"
	diskFull     fault = "full disk"
	installFails fault = "failing installation"
	undoFails    fault = "failing undo"
	unhealthy    fault = "failing health check"
	crashing     fault = "crashing code"
	badVersion   fault = "bad version"
)

// showing has the codes by which status may list each fault.
var showing = map[fault][]reason.Code{
	offline:      {reason.HostOffline},
	stale:        {reason.StaleUpdateList},
	diskFull:     {reason.PackageNoSpace, reason.HostSetAside},
	installFails: {reason.PackageInstallFailed, reason.PackageSuspected, reason.HostSetAside},
	unhealthy:    {reason.UnhealthyBefore, reason.PackageUnhealthy, reason.PackageSuspected, reason.HostSetAside, reason.RevertFailed, reason.RuleUpdateSymptom},
	badVersion:   {reason.PackageBlocked, reason.PackageUnhealthy, reason.PackageSuspected},
}

// noteFaults follows what is wrong with a host.
func (a *auditor) noteFaults(i int) {
	f, t, now := a.agents.PackageFaults(i), a.truth[i], a.now()
	noteWhose := func(which fault, present, own bool) {
		_, known := t.faults[which]
		switch {
		case present && !known:
			t.faults[which] = now
		case !present && known:
			delete(t.faults, which)
		}
		if present || known {
			a.unhealthy = now
		}
		if present && own || t.own[which] {
			t.faulty = now
		}
		t.own[which] = present && own
	}
	note := func(which fault, present bool) { noteWhose(which, present, true) }
	_, crashes := a.crashingOn(i)
	broken := a.brokenByUpdate(i)
	if noteWhose(offline, a.isDown(i), !crashes || a.isMissed(i)); a.isMissed(i) {
		t.lastDown = now
	}
	if t.vanished && a.isDown(i) {
		maps.Copy(a.lostIn, t.rollouts)
		a.lostIn[a.hosts[i].orders.Desired.Rollout] = true // it may be admitted before the server misses it
	}
	t.vanished = t.vanished && a.isDown(i)
	noteWhose(crashing, crashes, false)
	note(stale, !f.StaleSince.IsZero())
	note(diskFull, f.DiskFull)
	note(installFails, f.InstallFails)
	note(undoFails, f.UndoFails)
	noteWhose(unhealthy, !a.agents.Healthy(i), !broken)
	a.noteHarm(i, crashes || broken)
}

// checkStatus compares the attention items of "afloat status" with the truth.
func (a *auditor) checkStatus(ctx context.Context) error {
	items, err := a.status(ctx)
	if err != nil {
		return err
	}
	healthy := a.now().Sub(a.unhealthy) > day
	for i, h := range a.hosts {
		if h.removed {
			continue
		}
		for _, f := range a.mustShow(i) {
			a.counts.shown++
			switch {
			case slices.ContainsFunc(items, func(item api.Alert) bool { return slices.Contains(showing[f], reason.Code(item.Code)) }):
			case f == diskFull && a.retries(i):
				a.grant(retrying)
			case f == badVersion && a.retryLacksRoom(i):
				a.grant(budgetUsed)
			default:
				a.violated(shown, "status does not list the %s of %s", f, h.name)
			}
		}
		healthy = healthy && a.runsCurrentCode(i)
		for _, n := range a.truth[i].needs { // one that a fault has delayed stays a fault until it is met
			healthy = healthy && n.versions[0].at.After(a.unhealthy) && n.bad.IsZero() &&
				(!n.offered.Security || slices.ContainsFunc(a.policies, func(p *standingPolicy) bool { return p.covers(h, n.offered) }))
		}
	}
	if !healthy {
		return nil
	}
	a.counts.quiet++
	for _, item := range items {
		if reason.Code(item.Code) == reason.RebootOverdue && slices.ContainsFunc(a.truth, func(t *hostTruth) bool { return t.state.Live != "" }) {
			a.grant(rebootDebt)
			continue
		}
		if reason.Code(item.Code) == reason.PackageUnproven && a.lagsAtSkippedVersion() {
			a.grant(skippedVersion)
			continue
		}
		a.violated(quiet, "the fleet is healthy, but status lists %s: %s", item.Code, item.Text)
	}
	return nil
}

// lagsAtSkippedVersion reports whether a lagging mirror offers a version that no host has installed.
func (a *auditor) lagsAtSkippedVersion() bool {
	for i, t := range a.truth {
		for _, n := range t.needs {
			if a.agents.PackageFaults(i).Lag > 0 && a.releases[n.offered.Release()] == nil {
				return true
			}
		}
	}
	return false
}

// retries reports whether a recent package run has yet to try a host again, or is trying it just now.
func (a *auditor) retries(i int) bool {
	return a.hosts[i].ordered.Equal(a.now()) || slices.ContainsFunc(a.rollouts, func(r api.Rollout) bool {
		p := a.policy(r.Name)
		goesOn := r.State == api.RolloutRunning && a.now().Sub(r.Started) < 2*runTakes
		stopped := a.stopExcuse(r) != "" || goesBack(r) && a.guilty[r.ID]
		stands := stopped && a.now().Sub(r.Started) < week
		pending := (goesOn || stands) && !a.truth[i].rollouts[r.ID]
		return pending && p != nil && p.updatesPackages() && p.Select.Matches(a.hosts[i].labels)
	})
}

// retryLacksRoom reports whether a host's bad versions are only suspects so far, and a limit keeps their next try from starting.
func (a *auditor) retryLacksRoom(i int) bool {
	for _, n := range a.truth[i].needs {
		r := a.releases[n.offered.Release()]
		if r == nil || !n.bad.Equal(a.now()) {
			continue
		}
		limited := func(p *standingPolicy) bool { return p.covers(a.hosts[i], n.offered) && a.room(p) <= 0 }
		if r.provenFor(i, a.now()) || !slices.ContainsFunc(a.policies, limited) {
			return false
		}
	}
	return true
}

// runsCurrentCode reports whether a host needs nothing but package updates.
func (a *auditor) runsCurrentCode(i int) bool {
	exposed := len(a.cves) > 0 && a.exposed(i, len(a.cves)-1)
	return !exposed && len(a.truth[i].gaps) == 0 && len(pendingWork(a.agents.State(i))) == 0
}

// mustShow returns the faults of a host that afloat has been able to know for a day.
func (a *auditor) mustShow(i int) (all []fault) {
	h, t, now := a.hosts[i], a.truth[i], a.now()
	for _, f := range []fault{offline, stale} { // either makes the rest unknown
		if since, present := t.faults[f]; present {
			if now.Sub(since) > day && (f != offline || h.ephemeral == 0) {
				all = append(all, f)
			}
			return all
		}
	}
	for _, n := range t.needs {
		if !n.offered.Security {
			continue
		}
		r := a.releases[packages.ReleaseOf(n.offered.Name, n.offered.Version)]
		if n.bad.Equal(now) {
			known := func(t *exposure) bool {
				return t.failedBy(now.Add(-day)) && (t.fails.After(a.truth[t.host].released) || r.provenFor(i, now))
			}
			if r != nil && slices.ContainsFunc(r.trials, known) && len(t.faults) == 0 {
				all = append(all, badVersion)
			}
			continue
		}
		for f, since := range t.faults {
			if showing[f] != nil && a.tried(i, n, since) {
				all = append(all, f)
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// tried reports whether a run should have offered a host an update after a time, and has ended.
func (a *auditor) tried(i int, n *need, after time.Time) bool {
	return slices.ContainsFunc(a.policies, func(p *standingPolicy) bool {
		deadline := func(since time.Time) time.Time { return p.afterRuns(1, since).Add(day) }
		return p.covers(a.hosts[i], n.offered) && a.overdue(later(p.ripe(n), after), deadline, p.forbidden, a.truth[i].guarded, a.truth[i].frozen, n.stopped)
	})
}
