package explain

import (
	"cmp"
	"time"

	"github.com/afloat-project/afloat/internal/base/heap"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/peers"
)

// waits are what keeps hosts of a forecast from starting, apart from the planner's limits: the
// canaries of their updates, and other rollouts.
type waits struct {
	groups map[*plan.Untested]*canaryGroup
	// untested has the groups that need each trial, until it gets a canary.
	untested map[trial][]*canaryGroup
	wakes    heap.Heap[wake]
	// soak is the longest soak of the waves so far: see rollout.Rollout.CanarySoak.
	soak time.Duration
	// tested is when all canaries so far have soaked.
	tested time.Duration
	// addProbes is set before a rollout starts. Only afterwards do the hosts that probe have work: see probesEnd.
	addProbes bool
}

// trial is the test of an update on a platform: by any host, or by one of a peer group.
type trial struct {
	on      packages.Platform
	release string
	inGroup bool
	peers   peers.Group
}

// trialsOf returns the trials that some hosts lack.
func trialsOf(u *plan.Untested) (all []trial) {
	for _, release := range u.Releases {
		all = append(all, trial{on: u.Platform.Major(), release: release})
	}
	for _, release := range u.InGroup {
		all = append(all, trial{u.Platform.Major(), release, true, u.Peers})
	}
	return all
}

// canaryGroup is the hosts that have the same untested updates.
type canaryGroup struct {
	hosts []int32
	peers peers.Group
	// untested and inGroup count its trials of each kind that have no canary yet.
	untested, inGroup int
	// free is when the last canary of its updates has soaked.
	free time.Duration
}

// wake is a time at which the wait of some hosts may end.
type wake struct {
	at    time.Duration
	hosts []int32
}

// Before reports whether a is due first.
func (a wake) Before(b wake) bool { return a.at < b.at }

// add introduces host i to the planner.
func (a *ahead) add(i int32) {
	h := &a.hosts[i]
	if u := h.Untested; u != nil && !h.Done {
		if a.groups[u] == nil {
			a.groups[u] = &canaryGroup{peers: u.Peers, untested: len(u.Releases), inGroup: len(u.InGroup)}
			for _, key := range trialsOf(u) {
				a.untested[key] = append(a.untested[key], a.groups[u])
			}
		}
		a.groups[u].hosts = append(a.groups[u].hosts, i)
	}
	a.tell(i)
	if h.Busy == nil {
		return
	}
	for _, at := range h.Busy.Disrupted {
		a.p.Disrupted(at, i)
	}
	for _, at := range h.Busy.Started {
		a.p.Started(at, i)
	}
	for _, at := range []time.Time{h.Busy.Back, h.Busy.Free} {
		if at.After(a.from) {
			a.wakes.Push(wake{at.Sub(a.from), []int32{i}})
		}
	}
}

// tell gives the planner the current state of the hosts that have not started.
func (a *ahead) tell(hosts ...int32) {
	now := a.at(a.now)
	for _, i := range hosts {
		if a.p.State(i) == plan.Taken {
			continue
		}
		h := &a.hosts[i]
		x := plan.Host{Labels: h.Labels, Order: cmp.Or(h.Order, draw(int(i))), Takes: h.Takes, State: plan.Fit, Out: h.Out, Observer: h.Observer, Condition: h.Condition}
		waiting := false
		if g := a.groups[h.Untested]; g != nil {
			weight := index.CanaryWeight(max(g.untested, g.inGroup), g.inGroup > 0, g.peers)
			x.Order, waiting = index.UpdatePosition(a.pol, h.Labels, x.Order, weight), g.free > a.now
		}
		if h.Busy != nil {
			x.Returning = h.Busy.Back.After(now)
			x.Ordered = x.Ordered || x.Returning
			x.Out, waiting = x.Out || x.Returning, waiting || h.Busy.Free.After(now)
		}
		switch {
		case !a.pol.Select.Matches(h.Labels):
			x.State = plan.Other
		case h.Unfit:
			x.State = plan.Unfit
		case h.Done:
			x.State = plan.AlreadyDone
		case waiting:
			x.State = plan.LivenessUnknown
		}
		a.p.Set(i, x)
		if h.Busy != nil && !h.Busy.Back.IsZero() && !x.Returning {
			a.p.Returned(h.Busy.Back, i)
		}
	}
}

// admit starts the hosts of wave w that may start now. While an update lacks a canary it takes them
// one by one, because each may make others wait.
func (a *ahead) admit(w int) (started []int32) {
	for len(a.wakes) > 0 && a.wakes[0].at <= a.now {
		a.tell(a.wakes.Pop().hosts...)
	}
	room := a.batch.room(a.now)
	for len(a.untested) > 0 {
		next := a.p.Next(w, a.at(a.now), min(1, room-len(started)))
		if len(next) == 0 {
			return started
		}
		started = append(started, next[0])
		a.beginTrial(&a.hosts[next[0]])
	}
	return append(started, a.p.Next(w, a.at(a.now), room-len(started))...)
}

// beginTrial makes a host that has just started the canary of its untested updates, if it has any.
func (a *ahead) beginTrial(h *plan.Work) {
	own := a.groups[h.Untested]
	if own == nil || own.untested+own.inGroup == 0 {
		return
	}
	a.f.Canaries++
	passes := a.now + h.Takes + min(a.soak, rollout.MaxCanarySoak)
	a.tested = max(a.tested, passes)
	for _, key := range trialsOf(h.Untested) {
		for _, g := range a.untested[key] {
			sideBySide := g.inGroup > 0 && g.peers != h.Peers // it starts a canary of its own
			if key.inGroup {
				g.inGroup--
			} else {
				g.untested--
			}
			if !sideBySide && g.free < passes {
				g.free = passes
				a.tell(g.hosts...)
				a.wakes.Push(wake{passes, g.hosts})
			}
		}
		delete(a.untested, key)
	}
	if a.f.Canaries == peers.MaxGroups {
		a.endGroupTrials()
	}
}

// endGroupTrials lets the remaining peer groups go without a canary of their own, as a rollout does beyond its limit.
func (a *ahead) endGroupTrials() {
	for key, groups := range a.untested {
		if !key.inGroup {
			continue
		}
		for _, g := range groups {
			g.inGroup = 0
		}
		delete(a.untested, key)
	}
}

// probesEnd returns when the hosts of wave w that list no update are through, or 0 if the wave leaves them alone.
// A wave with a selector asks them for the whole set on behalf of later waves, so they wait for its canaries.
func (a *ahead) probesEnd(w int) time.Duration {
	if had, _ := a.p.Idle(w); !a.addProbes || had == 0 || a.pol.Waves[w].Select == nil || w == len(a.pol.Waves)-1 {
		return 0
	}
	return a.tested
}

// lacksTesters reports whether wave w, which took no host, would keep later waves waiting for one of its own.
func (a *ahead) lacksTesters(w int) bool {
	had, idle := a.p.Idle(w)
	tested := had > 0 && a.pol.Target.Action == policy.Packages
	return a.pol.Waves[w].Select != nil && !idle && !tested && a.p.Goal(w) == 0 && a.p.Fit() > len(a.f.Times)
}

// soaksEmpty reports whether wave w soaks although earlier waves leave it no host. That happens while
// a host is unfit, except in package rollouts.
func soaksEmpty(p *plan.Planner, w int) bool {
	pol := p.Policy()
	return w > 0 && pol.Waves[w].Select == nil && pol.Target.Action != policy.Packages && p.Fit() > 0 && p.HasUnfit(w) && !p.Yields(w)
}
