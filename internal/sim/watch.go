package sim

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/evidence"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// hostWatch is the agent's watch over its updates. Looks that would change nothing are not
// played, so a healthy host has no events. Whatever changes a host's symptoms must wake it.
type hostWatch struct {
	evidence.Watch
	// since is when the last package order ended.
	since time.Duration
	// looked is the last look that was played, or the return to rotation. next is 0 unless one is scheduled.
	looked, next time.Duration
}

// watch plays a look if one is due, and reports whether its findings have changed. The agent must be at rest.
func (h *host) watch(s *shard, now time.Duration) (changed bool) {
	if h.pkgs == nil {
		return false
	}
	w, u := &h.pkgs.watch, h.j.Update
	before := w.Watch
	if u != nil && !u.Active() && u.Nonce != w.After {
		*w = hostWatch{Watch: w.Follow(&h.j, h.clock(now), h.pkgs.planOf), since: now, looked: now}
	}
	switch {
	case u == nil:
		w.Troubles = nil
	case h.j.Turning != converge.TurningNot || h.j.Acting():
		w.Watch, w.looked, w.next = w.Interrupted(), now, 0
	case !w.Quiet() || h.broken(now) || h.failsChecks(s, now) || h.siteFails(now):
		h.look(s, now)
	default:
		w.next = 0
	}
	hintsChanged := h.followHints(s, now)
	return hintsChanged || !before.SameTroubles(w.Watch) || before.Undecided() != w.Undecided()
}

// look works out what the next look will find. It plays that look if it is due, and otherwise schedules it.
func (h *host) look(s *shard, now time.Duration) {
	w, settings := &h.pkgs.watch, h.settings()
	sets := w.Sets(&h.j, h.clock(now), settings)
	if len(sets) == 0 {
		w.Watch, w.next = evidence.Watch{After: w.After, Lasting: w.Lasting}, 0
		return
	}
	after := w.AfterLook(h.lookAt(s, sets, now), settings)
	if after.Same(w.Watch) {
		if w.next != 0 && len(w.Troubles) > 0 {
			h.awaitEndOfWatch(s, sets, now)
		}
		w.next = 0
		return
	}
	if w.next == 0 {
		w.next = nextTick(w.looked, h.lookInterval(now), now)
		s.schedule(w.next, h, evWake)
	}
	if now >= w.next {
		w.Watch, w.looked = after, now
		w.next = now + h.lookInterval(now)
		s.schedule(w.next, h, evWake)
	}
}

func (h *host) lookInterval(now time.Duration) time.Duration {
	return max(time.Second, h.pkgs.watch.Interval(&h.j, h.clock(now), h.settings()))
}

// awaitEndOfWatch wakes the agent when it stops looking at some updates, which ends the troubles that are only news.
func (h *host) awaitEndOfWatch(s *shard, sets []converge.InstalledSet, now time.Duration) {
	if h.j.Watching() {
		s.schedule(now+h.soakLeft(now), h, evWake)
	}
	for _, set := range sets {
		if set.Watch != nil {
			s.schedule(now+max(0, set.Watch.Until-h.j.StartTimes.Before-h.clock(now)), h, evWake)
		}
	}
}

func (h *host) soakLeft(now time.Duration) time.Duration {
	return max(0, h.j.Update.Since+max(h.settings().Proven, h.j.Desired.Soak)-h.clock(now))
}

// catchUp lets the journal record what the agent has slept through: the time during a watch period,
// and the end of a soak. A boot would begin both again.
func (h *host) catchUp(s *shard, now time.Duration) {
	for r, needed := h.j.ClockRecord(); needed && r.Uptime <= h.clock(now); r, needed = h.j.ClockRecord() {
		h.write(s, &r)
	}
	if h.j.Update != nil && h.j.Watching() && h.soakLeft(now) == 0 {
		h.run(s, now)
	}
}

// lookAt returns what a look at some updates sees.
func (h *host) lookAt(s *shard, sets []converge.InstalledSet, now time.Duration) evidence.Look {
	w := &h.pkgs.watch
	l := evidence.Look{Sets: sets, Elapsed: now - w.since, PlanOf: h.pkgs.planOf}
	// What was down before an update is no symptom of it, unless an earlier one has caused that.
	baseline := h.pkgs.transaction(sets[len(sets)-1].Nonce).began
	if w.Stands(verdict.Symptom{Code: verdict.UnitFailed, Unit: h.unit()}) {
		baseline = 0
	}
	faults := h.breakage(now)
	if f, failed := h.serviceFailure(baseline, now); failed {
		faults = append(faults, f)
	}
	for _, f := range faults {
		if f.Service == "" {
			l.Checks = observationOf(f) // the host has one check
		} else {
			l.Symptoms, l.Failed = append(l.Symptoms, observationOf(f)...), append(l.Failed, f.Service)
		}
	}
	l.Checks = append(l.Checks, h.watchSite(baseline, now)...)
	l.FaultOf = func(s verdict.Symptom) converge.Fault {
		if s.Code.OfSignal() { // the site uses every package
			return converge.Fault{Symptom: s}
		}
		return faults[slices.IndexFunc(faults, func(f converge.Fault) bool { return f.Service == s.Unit })]
	}
	l.Stops = w.RelevantStops(h.foreignStops(0, now), l.Elapsed)
	if checks := h.j.ChecksOf(sets); len(checks) > 0 && h.checkSupport() == wire.ChecksOn {
		l.ChecksLeftOut = len(l.Stops) > 0 // they are all of the host's own service
		if !l.ChecksLeftOut && h.failsChecks(s, now) {
			l.Checks = append(l.Checks, verdict.Observe(verdict.PolicyCheck, "", checks[0].Failure(checkFails))...)
		}
	}
	return l
}

// observeWatch adds what the watch has found.
func (h *host) observeWatch(u *converge.UpdateStatus) {
	if h.pkgs != nil {
		u.Troubles, u.Undecided = slices.Clip(h.pkgs.watch.Troubles), h.pkgs.watch.Undecided()
		u.Hints = h.pkgs.hints
	}
}
