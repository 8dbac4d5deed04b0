package sim

import (
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// The times between the real agent's looks at an update in rotation. It is calm after the soak, while nothing is wrong.
const (
	watchEvery     = 30 * time.Second
	calmWatchEvery = 2 * time.Minute
)

// hostWatch is the model of the agent's watch over its updates. Looks that would change nothing are
// not played, so a healthy host has no events. Whatever changes a host's symptoms must wake it.
type hostWatch struct {
	// after is the nonce of the last package order, and since when it ended.
	after string
	since time.Duration
	// lasting is set if a trouble is followed to its end, even beyond the watch period.
	lasting  bool
	troubles []converge.Trouble
	seen     map[verdict.Symptom]verdict.Sightings
	// looked is the last look that was played, or the return to rotation. next is 0 unless one is scheduled.
	looked, next time.Duration
}

// watch plays a look if one is due, and reports whether the troubles have changed. The agent must be at rest.
func (h *host) watch(s *shard, now time.Duration) (changed bool) {
	if h.pkgs == nil {
		return false
	}
	w, u := &h.pkgs.watch, h.j.Update
	before := w.troubles
	if u != nil && !u.Active() && u.Nonce != w.after {
		w.follow(u, now)
	}
	switch {
	case u == nil:
		w.troubles = nil
	case h.j.Turning != converge.TurningNot || h.j.Acting():
		w.seen, w.looked, w.next = nil, now, 0
	case len(w.troubles)+len(w.seen) > 0 || h.broken(now) || h.failsChecks(s, now):
		h.look(s, now)
	default:
		w.next = 0
	}
	return !sameTroubles(before, w.troubles)
}

// follow begins the watch after a package order. An undo has tested the troubles, so they have to show again.
func (w *hostWatch) follow(u *converge.Update, now time.Duration) {
	troubles := w.troubles
	switch {
	case !u.Undo:
		troubles = slices.Concat(troubles, u.Outside)
	case u.Search == nil:
		troubles = nil
	}
	*w = hostWatch{after: u.Nonce, since: now, lasting: w.lasting || u.Watch > 0, troubles: troubles, looked: now}
}

func sameTroubles(a, b []converge.Trouble) bool {
	return slices.EqualFunc(a, b, func(x, y converge.Trouble) bool {
		return x.Nonce == y.Nonce && x.Fault.Symptom == y.Fault.Symptom && x.Holds == y.Holds
	})
}

// holds reports whether a trouble is more than news.
func holds(t converge.Trouble) bool { return t.Holds || !t.Fault.Symptom.Code.Outside() }

func (w *hostWatch) stands(symptom verdict.Symptom) bool {
	return slices.ContainsFunc(w.troubles, hasSymptom(symptom))
}

func hasSymptom(symptom verdict.Symptom) func(converge.Trouble) bool {
	return func(t converge.Trouble) bool { return t.Fault.Symptom == symptom }
}

// watchedSets returns the updates to look at, oldest first.
func (h *host) watchedSets(now time.Duration) []converge.InstalledSet {
	w, watched := &h.pkgs.watch, h.j.Watched(h.clock(now))
	if !w.lasting || len(w.troubles) == 0 {
		return watched
	}
	return slices.DeleteFunc(slices.Clone(h.j.Installed), func(set converge.InstalledSet) bool {
		troubled := slices.ContainsFunc(w.troubles, func(t converge.Trouble) bool { return t.Nonce == set.Nonce && holds(t) })
		return !troubled && !hasNonce(watched, set.Nonce)
	})
}

func hasNonce(sets []converge.InstalledSet, nonce string) bool {
	return slices.ContainsFunc(sets, func(set converge.InstalledSet) bool { return set.Nonce == nonce })
}

// look works out what the next look will find. It plays that look if it is due, and otherwise schedules it.
func (h *host) look(s *shard, now time.Duration) {
	w, sets := &h.pkgs.watch, h.watchedSets(now)
	if len(sets) == 0 {
		w.troubles, w.seen, w.next = nil, nil, 0
		return
	}
	found := h.symptoms(s, sets, now)
	seen := w.sighted(found)
	troubles := h.troublesAfter(sets, seen, found)
	if maps.Equal(seen, w.seen) && sameTroubles(troubles, w.troubles) {
		if w.next != 0 && len(troubles) > 0 {
			h.awaitEndOfWatch(s, sets, now)
		}
		w.next = 0
		return
	}
	if w.next == 0 {
		every := h.lookInterval()
		w.next = w.looked + ((now-w.looked)/every+1)*every
		s.schedule(w.next, h, evWake)
	}
	if now >= w.next {
		w.seen, w.troubles, w.looked = seen, troubles, now
		w.next = now + h.lookInterval()
		s.schedule(w.next, h, evWake)
	}
}

func (h *host) lookInterval() time.Duration {
	w := &h.pkgs.watch
	for symptom := range w.seen {
		if !symptom.Code.Outside() {
			return watchEvery
		}
	}
	if h.j.Watching() || slices.ContainsFunc(w.troubles, holds) {
		return watchEvery
	}
	return calmWatchEvery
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
	return max(0, h.j.Update.Since+max(converge.DefaultLimits().Proven, h.j.Desired.Soak)-h.clock(now))
}

// catchUp lets the journal record the end of a soak that the agent has slept through. A boot would begin it again.
func (h *host) catchUp(s *shard, now time.Duration) {
	if h.j.Update != nil && h.j.Watching() && h.soakLeft(now) == 0 {
		h.run(s, now)
	}
}

// symptoms returns what a look at some updates finds. Nonce and Suspects are not set yet.
func (h *host) symptoms(s *shard, sets []converge.InstalledSet, now time.Duration) (found []converge.Trouble) {
	w := &h.pkgs.watch
	for _, f := range h.breakage(now) {
		found = append(found, converge.Trouble{Detail: noAnswer, Fault: f})
	}
	// What was down before an update is no symptom of it.
	failedSince, stoppedSince := h.pkgs.transaction(sets[len(sets)-1].Nonce).began, w.since
	if w.stands(verdict.Symptom{Code: verdict.UnitFailed, Unit: h.unit()}) {
		failedSince = 0
	}
	if w.stands(verdict.Symptom{Code: verdict.UnitStopped, Unit: h.unit()}) {
		stoppedSince = 0
	}
	if f, failed := h.serviceFailure(failedSince, now); failed {
		found = append(found, converge.Trouble{Detail: noAnswer, Fault: f})
	}
	checks, symptom := h.j.ChecksOf(sets), verdict.Symptom{Code: verdict.PolicyCheck}
	failing := len(checks) > 0 && h.checkSupport() == wire.ChecksOn && h.failsChecks(s, now)
	stop, stopped := h.foreignStop(stoppedSince, now)
	if stopped {
		stop.Holds, stop.Unverified = failing, failing
		found = append(found, stop)
	}
	if failing && (!stopped || w.stands(symptom)) {
		found = append(found, converge.Trouble{Detail: checks[0].Failure(checkFails), Fault: converge.Fault{Symptom: symptom}})
	}
	return found
}

// sighted returns the sightings after a look. Those of a trouble from before an action or a boot are taken as recent.
func (w *hostWatch) sighted(found []converge.Trouble) map[verdict.Symptom]verdict.Sightings {
	seen, once := map[verdict.Symptom]verdict.Sightings{}, verdict.Sightings(0).Add(true)
	for _, t := range w.troubles {
		seen[t.Fault.Symptom] = once.Add(false)
	}
	for symptom, before := range w.seen {
		seen[symptom] = before.Add(false)
	}
	for _, t := range found {
		seen[t.Fault.Symptom] |= once
	}
	maps.DeleteFunc(seen, func(_ verdict.Symptom, s verdict.Sightings) bool { return s == 0 })
	return seen
}

// troublesAfter returns the troubles after a look. One that stands keeps its suspects.
func (h *host) troublesAfter(sets []converge.InstalledSet, seen map[verdict.Symptom]verdict.Sightings, found []converge.Trouble) []converge.Trouble {
	troubles := slices.DeleteFunc(slices.Clone(h.pkgs.watch.troubles), func(t converge.Trouble) bool {
		return !seen[t.Fault.Symptom].Lasts(true) || !hasNonce(sets, t.Nonce)
	})
	planOf := func(set converge.InstalledSet) *converge.Plan { return h.pkgs.transaction(set.Nonce).plan }
	for _, t := range found {
		switch i := slices.IndexFunc(troubles, hasSymptom(t.Fault.Symptom)); {
		case i >= 0:
			troubles[i].Holds = troubles[i].Holds || t.Holds
		case seen[t.Fault.Symptom].Lasts(false):
			t.Nonce, t.Suspects = sets[len(sets)-1].Nonce, converge.Suspects(sets, planOf, t.Fault)
			troubles = append(troubles, t)
		}
	}
	return troubles
}

// observeTroubles adds the troubles of the watch, and what someone else has stopped during the current update.
func (h *host) observeTroubles(u *converge.UpdateStatus, now time.Duration) {
	if h.pkgs == nil {
		return
	}
	u.Troubles = h.pkgs.watch.troubles
	if !h.j.Update.Active() {
		return
	}
	if stop, stopped := h.foreignStop(h.m.began, now); stopped {
		stop.Nonce, stop.Holds = h.j.Update.Nonce, true
		u.Troubles = append(slices.Clip(u.Troubles), stop)
	}
}
