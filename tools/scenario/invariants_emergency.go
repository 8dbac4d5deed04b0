package main

import (
	"context"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/policy"
)

const (
	// actionTakes is longer than any action of a simulated host.
	actionTakes = 3 * time.Minute
	// pollTakes is how late the runner may let a continuous policy start.
	pollTakes = time.Hour
)

// emergency is an urgent fix that some hosts still lack.
type emergency struct {
	*standingPolicy
	since time.Time
	hosts []int
	lacks func(i int) bool
}

// expectEmergency starts the clock for an urgent update, or an urgent live patch of the last CVE.
func (a *auditor) expectEmergency(p *standingPolicy) {
	cve := len(a.cves) - 1
	e := &emergency{standingPolicy: p, since: a.now(), lacks: func(i int) bool { return a.exposed(i, cve) }}
	if p.updatesPackages() {
		e.lacks = func(i int) bool {
			return slices.ContainsFunc(a.agents.Pending(i), p.takes)
		}
	} else if p.Target.Action != policy.Live {
		return
	}
	for i, h := range a.hosts {
		if !h.removed && p.Select.Matches(h.labels) && len(a.truth[i].faults) == 0 {
			e.hosts = append(e.hosts, i)
		}
	}
	a.emergencies = append(a.emergencies, e)
	a.counts.emergencies++
}

// expectFromFeed starts the clock for each policy that treats an exploited CVE as an emergency.
func (a *auditor) expectFromFeed() {
	for _, p := range a.policies {
		if p.Target.Feed != "" && p.Feed[policy.Exploited].Emergency {
			a.expectEmergency(p)
		}
	}
}

// timeNeeded returns how long an emergency's own waves and the limits may take.
func (a *auditor) timeNeeded(e *emergency) (total time.Duration) {
	p := e.Policy
	if p.Target.Feed != "" {
		p, total = p.ForRun(&policy.Run{Policy: p.Name, Severity: policy.Exploited}), pollTakes
	}
	rounds := len(a.hosts) / max(1, a.room(e.standingPolicy))
	for _, c := range a.clusters() {
		rounds += len(c.members)
	}
	for _, w := range p.Waves { // each may have to wait for another rollout's action
		total += w.Soak + 2*actionTakes
	}
	return total + time.Duration(rounds)*actionTakes
}

func (a *auditor) checkEmergencies(ctx context.Context) error {
	for _, e := range a.emergencies {
		e.hosts = slices.DeleteFunc(e.hosts, func(i int) bool { return a.hosts[i].removed || !e.lacks(i) })
		limit := a.timeNeeded(e)
		late := func(i int) bool {
			return a.overdue(e.since, within(limit), a.delays(e.standingPolicy, i, true)...)
		}
		at := slices.IndexFunc(e.hosts, late)
		if at < 0 {
			continue
		}
		if err := a.readRollouts(ctx); err != nil {
			return err
		}
		if why := a.ownStop(e); why != "" {
			a.grant(why)
		} else {
			a.violated(urgent, "%s lacks the emergency %s of %s, which needs %s", a.hosts[e.hosts[at]].name, e.Name, e.since.Format(time.Stamp), limit)
		}
		e.hosts = nil
	}
	a.emergencies = slices.DeleteFunc(a.emergencies, func(e *emergency) bool { return len(e.hosts) == 0 })
	return nil
}

// ownStop returns why the emergency's own rollout has rightly stopped, or "". No other rollout is an excuse.
func (a *auditor) ownStop(e *emergency) excuse {
	for _, r := range a.rollouts {
		switch {
		case r.Name != e.Name || r.Started.Before(e.since.Add(-2*time.Minute)):
		case a.guilty[r.ID]:
			return changeBad
		case !a.revertedAt[r.ID].IsZero():
			return changeReverted
		case a.paused[r.ID]:
			return changePaused
		case a.lostIn[r.ID]:
			return changeHeld
		case a.tied(r.ID):
			return ambiguous
		}
	}
	return ""
}
