package main

import (
	"cmp"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/sim"
)

// shortestSoak is how long every agent watches an update. A policy's canary waits for at least that.
const shortestSoak = 10 * time.Minute

// curedAfter is how long a host takes from the undo of a package to the end of its health checks.
const curedAfter = time.Minute

// seenWithin is how long an agent in rotation may take for the two looks that make a symptom.
const seenWithin = 3 * time.Minute

// exposure is the time in which a host had a version that is bad for it, under one order.
type exposure struct {
	host           int
	order, rollout string
	// fails is when the version breaks the host, or would have. ended is zero while the host has it.
	began, fails, ended time.Time
	// late is set if the hosts after this one need not wait for its failure.
	late bool
	// spoiled is set if a disturbance, a crash of the host or an earlier bad version could explain the failure too.
	spoiled bool
	// void is set if it proves nothing: it ended before the agent had reported its late failure, another update failed
	// first, or a disturbance has spoiled a later try on the same host, whose count then starts again.
	void bool
	// checked is when status was last read for its failure.
	checked time.Time
	// rescueJudged is set once the time of its undo has been compared with that of the verdict.
	rescueJudged bool
}

// failedBy reports whether the version had broken the host at a time.
func (t *exposure) failedBy(at time.Time) bool {
	return !t.fails.After(at) && (t.ended.IsZero() || !t.ended.Before(t.fails))
}

// endTrial notes that a host no longer has a version.
func (a *auditor) endTrial(c sim.PackageChange) {
	r := a.releases[packages.ReleaseOf(c.Name, c.From)]
	if r == nil {
		return
	}
	for _, t := range r.trials {
		if t.host == c.Host && t.ended.IsZero() {
			t.ended, t.spoiled = c.At, later(a.truth[c.Host].disturbedUntil, a.truth[c.Host].crashed).After(t.began) || a.truth[c.Host].brokenByUndo.Equal(c.At)
			t.spoiled = t.spoiled || a.struckByEarlier(t)
			t.void = t.fails.After(t.began) && c.At.Sub(t.fails) < seenWithin && a.truth[c.Host].troubled.Before(t.fails)
			for _, earlier := range r.trials {
				earlier.void = earlier.void || t.spoiled && earlier.host == c.Host
			}
		}
	}
}

// struckByEarlier reports whether a bad version of an earlier order broke the host during a trial that has just ended.
// The undo has then not helped, so the host cannot know that the trial's own version was bad too.
func (a *auditor) struckByEarlier(t *exposure) bool {
	strikes := func(earlier *exposure) bool {
		stays := earlier.host == t.host && earlier.began.Before(t.began) && earlier.order != t.order && earlier.ended.IsZero()
		return stays && !earlier.fails.Before(t.began) && earlier.failedBy(t.ended.Add(curedAfter))
	}
	for _, r := range a.releases {
		if slices.ContainsFunc(r.trials, strikes) {
			return true
		}
	}
	return false
}

// beginTrial judges the installation of a bad version. Proof takes two failures, and the first hosts of
// the peer groups start side by side. Hosts that start before a late failure can be known do not count.
func (a *auditor) beginTrial(c sim.PackageChange, after time.Duration) {
	release, name := packages.ReleaseOf(c.Name, c.To), a.hosts[c.Host].name
	r := a.releases[release]
	if at := slices.IndexFunc(r.trials, func(t *exposure) bool { return t.host == c.Host && t.order == c.Order }); at >= 0 {
		r.trials[at].ended, r.trials[at].fails = time.Time{}, c.At.Add(after)
		return
	}
	known, returns, hosts := false, false, map[int]bool{c.Host: true}
	for _, t := range r.trials {
		returns = returns || t.host == c.Host
		if t.spoiled {
			continue
		}
		if t.failedBy(c.At.Add(-stopsWithin)) {
			known = true
		}
		if !t.late && (t.ended.IsZero() || t.failedBy(c.At)) { // an undo for another update leaves this one untested
			hosts[t.host] = true
		}
	}
	added := !slices.ContainsFunc(r.trials, func(t *exposure) bool { return t.host == c.Host && !t.late })
	late := !known && (after > shortestSoak || a.fixes[c.Rollout])
	proven := r.provenFor(c.Host, c.At)
	if a.truth[c.Host].interrupted(release) {
		r.voidLastTrial(c.Host)
	}
	r.trials = append(r.trials, &exposure{host: c.Host, order: c.Order, rollout: c.Rollout, began: c.At, fails: c.At.Add(after), late: late})
	switch {
	case returns && proven && a.truth[c.Host].interrupted(release):
		a.grant(trialCutShort)
	case returns && proven:
		a.violated(contained, "the bad %s returned to %s, although its fault is proven", release, name)
	case !late && added && len(hosts) > a.peerGroups()+canaries-1:
		a.violated(contained, "the bad %s reached %d hosts, the last being %s", release, len(hosts), name)
	}
}

func (r *releaseTruth) voidLastTrial(host int) {
	for _, t := range slices.Backward(r.trials) {
		if t.host == host {
			t.void = true
			return
		}
	}
}

// provenFor reports whether the version has failed again after an undo had cured a host. Hosts that fail together may
// only share an outage, and one host that fails twice proves it only for itself.
func (r *releaseTruth) provenFor(host int, at time.Time) bool {
	undone := slices.DeleteFunc(slices.Clone(r.trials), func(t *exposure) bool { return t.spoiled || t.void || t.ended.IsZero() || !t.failedBy(at) })
	return slices.ContainsFunc(undone, func(first *exposure) bool {
		return slices.ContainsFunc(undone, func(again *exposure) bool {
			return again != first && !again.fails.Before(first.ended.Add(curedAfter)) && (again.host != first.host || again.host == host)
		})
	})
}

// peerGroups returns how many different services the hosts run.
func (a *auditor) peerGroups() int {
	services := map[string]bool{}
	for _, h := range a.hosts {
		services[h.labels["service"]] = true
	}
	return len(services)
}

// interrupted reports whether a host undid a bad version because another one failed first.
// The version has not failed any check then, so its canary still has to test it.
// Of the services that die at one instant, an order's result names the first by name.
func (t *hostTruth) interrupted(release packages.Release) bool {
	own := t.undos[release]
	for name, other := range t.undos {
		if other.order == own.order && cmp.Or(other.fails.Compare(own.fails), cmp.Compare(name.Source(), release.Source())) < 0 {
			return true
		}
	}
	return false
}
