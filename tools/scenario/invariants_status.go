package main

import (
	"context"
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
	badVersion   fault = "bad version"
)

// showing has the codes by which status may list each fault.
var showing = map[fault][]reason.Code{
	offline:      {reason.HostOffline},
	stale:        {reason.StaleUpdateList},
	diskFull:     {reason.PackageNoSpace, reason.HostSetAside},
	installFails: {reason.PackageInstallFailed, reason.PackageSuspected, reason.HostSetAside},
	unhealthy:    {reason.UnhealthyBefore, reason.PackageUnhealthy, reason.PackageSuspected, reason.HostSetAside, reason.RevertFailed},
	badVersion:   {reason.PackageBlocked, reason.PackageUnhealthy, reason.PackageSuspected},
}

// noteFaults follows what is wrong with a host.
func (a *auditor) noteFaults(i int) {
	f, t, now := a.agents.PackageFaults(i), a.truth[i], a.now()
	note := func(which fault, present bool) {
		since, known := t.faults[which]
		switch {
		case present && !known:
			t.faults[which] = now
		case !present && known:
			delete(t.faults, which)
		}
		if present || !since.IsZero() {
			t.faulty, a.unhealthy = now, now
		}
	}
	note(offline, !a.agents.Online(i))
	if t.vanished && !a.agents.Online(i) { // it may be admitted before the server misses it
		a.lostIn[a.hosts[i].orders.Desired.Rollout] = true
	}
	note(stale, !f.StaleSince.IsZero())
	note(diskFull, f.DiskFull)
	note(installFails, f.InstallFails)
	note(undoFails, f.UndoFails)
	note(unhealthy, !a.agents.Healthy(i))
}

// checkStatus compares the attention items of "afloat status" with the truth.
func (a *auditor) checkStatus(ctx context.Context) error {
	items, err := a.status(ctx)
	if err == nil {
		err = a.noteHolds(ctx, items)
	}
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
			if !slices.ContainsFunc(items, func(item api.Alert) bool { return slices.Contains(showing[f], reason.Code(item.Code)) }) {
				a.violated(shown, "status does not list the %s of %s", f, h.name)
			}
		}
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
		if due, err := a.awaitsLaterRun(ctx, item); err != nil {
			return err
		} else if !due {
			a.violated(quiet, "the fleet is healthy, but status lists %s: %s", item.Code, item.Text)
		}
	}
	return nil
}

// awaitsLaterRun reports whether an item is a revert that no finished run of its policy has followed.
// Status has to list it until then, although all hosts may already have a good version.
func (a *auditor) awaitsLaterRun(ctx context.Context, item api.Alert) (bool, error) {
	if reason.Code(item.Code) != reason.RuleUpdateUnhealthy || item.Rollout == "" {
		return false, nil
	}
	all, err := a.server.client.Rollouts(ctx)
	at := slices.IndexFunc(all, func(r api.Rollout) bool { return r.ID == item.Rollout && r.State == api.RolloutReverted })
	if err != nil || at < 0 {
		return false, err
	}
	reverted := all[at]
	if slices.ContainsFunc(all, func(r api.Rollout) bool {
		return r.Name == reverted.Name && r.Started.After(reverted.Started) && r.Ended
	}) {
		return false, nil
	}
	p, err := a.server.client.Policy(ctx, reverted.Name)
	return p.State == api.PolicyRunning || p.Queued || !p.Since.After(reverted.Finished), err
}

// crashHolds are the codes of the holds that a host's unexplained end may cause.
var crashHolds = []reason.Code{reason.RuleCrashCap, reason.RuleCrashEvidence, reason.RuleEarlyBoots, reason.RuleUnexplainedBoots,
	reason.RuleRebootLost, reason.RuleHostsOffline}

// noteHolds excuses each policy whose rollout is held because a host has really gone down in it.
func (a *auditor) noteHolds(ctx context.Context, items []api.Alert) error {
	for _, item := range items {
		if !a.lostIn[item.Rollout] || !slices.Contains(crashHolds, reason.Code(item.Code)) {
			continue
		}
		r, err := a.server.client.RolloutStatus(ctx, item.Rollout)
		if err != nil {
			return err
		}
		for _, p := range a.policies {
			// Hosts that soak in the held rollout take nothing from other policies either.
			if p.Name == r.Name || slices.ContainsFunc(a.hosts, func(h *host) bool { return h.orders.Desired.Rollout == r.ID && p.Select.Matches(h.labels) }) {
				p.forbidden, a.unhealthy = a.now(), a.now()
			}
		}
	}
	if slices.ContainsFunc(a.policies, func(p *standingPolicy) bool { return p.forbidden.Equal(a.now()) }) {
		a.counts.excused++
	}
	return nil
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
			if r != nil && len(r.broke) > 0 && now.Sub(r.first) > day && len(t.faults) == 0 {
				all = append(all, badVersion)
			}
			continue
		}
		for f, since := range t.faults {
			if showing[f] != nil && a.tried(h, n, since) {
				all = append(all, f)
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// tried reports whether a run should have offered a host an update after a time, and has ended.
func (a *auditor) tried(h *host, n *need, after time.Time) bool {
	return slices.ContainsFunc(a.policies, func(p *standingPolicy) bool {
		return p.covers(h, n.offered) && a.now().After(p.afterRuns(1, later(p.ripe(n), after, p.forbidden)).Add(day))
	})
}
