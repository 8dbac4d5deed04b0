package main

import (
	"context"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
)

// excuse is a reason for which the auditor accepts what would otherwise be a violation.
type excuse string

const (
	hostFault      excuse = "host-fault"
	budgetUsed     excuse = "budget"
	quorumUsed     excuse = "quorum"
	inFreeze       excuse = "freeze"
	serverDown     excuse = "server-down"
	changePaused   excuse = "paused"
	changeHeld     excuse = "held"
	changeBad      excuse = "bad-version"
	changeReverted excuse = "operator-revert"
	failedTogether excuse = "failed-together"
	crashRevert    excuse = "crash-revert"
	trialCutShort  excuse = "interrupted"
	notYetMissed   excuse = "not-yet-missed"
	ambiguous      excuse = "ambiguous"
	retrying       excuse = "retrying"
	lateHost       excuse = "late-host"
	rebootDebt     excuse = "reboot-debt"
	skippedVersion excuse = "skipped-version"
)

// excuses lists them all. testing.md defines each, and the runner prints how often it was needed.
var excuses = []excuse{hostFault, budgetUsed, quorumUsed, inFreeze, serverDown, changePaused, changeHeld, changeBad, changeReverted,
	failedTogether, crashRevert, trialCutShort, notYetMissed, ambiguous, retrying, lateHost, rebootDebt, skippedVersion}

func (a *auditor) grant(e excuse) { a.counts.excused[e]++ }

// delay is the last time at which an excuse applied.
type delay struct {
	at  time.Time
	why excuse
}

// overdue reports whether work that was due from since has missed its deadline. Each delay starts its time again.
func (a *auditor) overdue(since time.Time, deadline func(since time.Time) time.Time, delays ...delay) bool {
	if !a.now().After(deadline(since)) {
		return false
	}
	last := slices.MaxFunc(delays, func(x, y delay) int { return x.at.Compare(y.at) })
	if a.now().After(deadline(later(since, last.at))) {
		return true
	}
	a.grant(last.why)
	return false
}

func within(d time.Duration) func(time.Time) time.Time {
	return func(since time.Time) time.Time { return since.Add(d) }
}

// crashHolds are the codes of the holds that a host's unexplained end may cause.
var crashHolds = []reason.Code{reason.RuleCrashCap, reason.RuleCrashEvidence, reason.RuleEarlyBoots, reason.RuleUnexplainedBoots,
	reason.RuleRebootLost, reason.RuleHostsOffline}

// stopExcuse returns why a rollout may stand still, or "". A hold needs a true cause on one of the rollout's own hosts.
func (a *auditor) stopExcuse(r api.Rollout) excuse {
	held := r.State == api.RolloutHeld || r.Late != ""
	switch {
	case a.paused[r.ID] && r.Paused():
		return changePaused
	case held && slices.Contains(crashHolds, reason.Code(r.Code)) && (a.lostIn[r.ID] || a.guilty[r.ID]):
		return changeHeld
	case held && a.tied(r.ID):
		return ambiguous
	}
	return ""
}

// readRollouts learns the rollouts, and excuses the changes of those that are rightly paused or held.
func (a *auditor) readRollouts(ctx context.Context) error {
	err := a.operate(ctx, func() (err error) {
		a.rollouts, err = a.server.client.Rollouts(ctx)
		return err
	})
	for _, r := range a.rollouts {
		stop := delay{a.now(), a.stopExcuse(r)}
		if stop.why == "" {
			continue
		}
		a.unhealthy, a.stops[r.Name] = a.now(), stop
		if stop.why != changeHeld || a.missesHost(r.ID) { // a crash, or a host that is back, keeps no package from the others
			for _, n := range a.needsOf(r) {
				n.stopped = stop
			}
		}
		for _, v := range a.brought[r.ID] {
			a.stoppedVersions[v] = stop
		}
	}
	return err
}

// missesHost reports whether a host of a rollout has vanished, and is still down.
func (a *auditor) missesHost(id string) bool {
	for i, t := range a.truth {
		if t.vanished && (t.rollouts[id] || a.hosts[i].orders.Desired.Rollout == id) {
			return true
		}
	}
	return false
}

// needsOf returns the needs for the versions that a package rollout can have frozen at its start.
func (a *auditor) needsOf(r api.Rollout) (all []*need) {
	p := a.policy(r.Name)
	if p == nil || !p.updatesPackages() {
		return nil
	}
	for i, t := range a.truth {
		for _, n := range t.needs {
			if p.takes(n.offered) && !a.repository.PublishedAt(n.offered.Package).After(r.Started) && !a.hosts[i].removed {
				all = append(all, n)
			}
		}
	}
	return all
}
