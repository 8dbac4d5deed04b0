package executor

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/update"
	"github.com/afloat-project/afloat/internal/host/compare"
	"github.com/afloat-project/afloat/internal/host/unit"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// watchLook is what one round of a watch has seen.
type watchLook struct {
	// found are the symptoms, those of the policy's checks last. certain are those that count at once.
	found, certain []verdict.Observation
	downs          update.Downs
	damage         damage
	// excused are the failed services among them that are no evidence.
	excused []string
	// unverified are the checks that fail while someone else has stopped a service.
	unverified []verdict.Observation
}

// watchRound looks at the host, and returns the state that follows. It runs beside Step.
func (h *Executor) watchRound(ctx context.Context, j *converge.Journal, sets []converge.InstalledSet, r watchRound) watchRound {
	if starting, _ := h.hands.checks.Starting(ctx); starting != "" {
		return r // somebody rebooted the host
	}
	var l watchLook
	exited, err := h.hands.Packages.Exited(ctx, r.exits, time.Now())
	for _, t := range exited {
		l.certain = append(l.certain, t.Observation())
	}
	next := r
	// Only a full look shows whether an exit has another cause.
	if next.full = r.full || len(r.exits.Fresh) > 0; err == nil && next.full {
		err = h.lookAtHost(ctx, j, sets, &next.watchState, &l)
	}
	if errors.Is(err, update.ErrExpired) { // the update can no longer be undone
		r.Troubles, r.Lost = nil, nil
	}
	if err != nil || h.machine.Going(ctx) != "" { // the next round tries again
		r.seen, r.waits = nil, false
		return r
	}
	next.Troubles = h.troublesAfter(ctx, sets, &next, l)
	return next
}

func (h *Executor) lookAtHost(ctx context.Context, j *converge.Journal, sets []converge.InstalledSet, s *watchState, l *watchLook) (err error) {
	since := time.Since(s.Since)
	// A later update's baseline has the services that an earlier one has killed as down already.
	of := sets[len(sets)-1]
	if i := slices.IndexFunc(sets, func(set converge.InstalledSet) bool { return slices.ContainsFunc(s.Troubles, ofSet(set)) }); i >= 0 {
		of = sets[i]
	}
	run := update.Scope{Running: since, Failing: s.exits.Recent()}
	if l.downs, err = h.hands.Packages.Downs(ctx, of, run); err != nil {
		return err
	}
	s.excused = slices.DeleteFunc(slices.Concat(s.excused, l.downs.Excused), func(name string) bool {
		return slices.ContainsFunc(l.downs.Services, func(u unit.Service) bool { return u.Name == name && u.Runs() && u.Age > h.watchInterval() })
	})
	s.excused = slices.Compact(slices.Sorted(slices.Values(s.excused)))
	for _, t := range l.downs.Failed {
		l.found = append(l.found, t.Observation())
	}
	// A service that someone restarts may take a while to answer, and may close a port on purpose.
	restarted, starting := restartedOf(j, sets), false
	for _, u := range l.downs.Services {
		if u.Restarts == 0 && u.Age < since && u.State != unit.Stopped && u.State != unit.Failed {
			restarted = slices.DeleteFunc(restarted, func(name string) bool { return name == u.Name })
			starting = starting || u.Resident && u.Age < 2*h.watchInterval()
		}
	}
	thorough := j.Watching() || slices.ContainsFunc(s.Troubles, holds)
	scope := scope{restarted: restarted, update: true, inRotation: true, stable: since > h.limits.Proven, crashesSince: time.Now().Add(-min(since, crashWindow))}
	lacking := slices.DeleteFunc(s.exits.Recent(), func(name string) bool { return !l.downs.Lacks(name, l.downs.Within(run.Jobs())) })
	scope.ignored, scope.lost = slices.Concat(l.downs.Ignored(), s.excused, lacking, s.lacking), s.Lost
	s.exits.Forget(scope.ignored)
	s.lacking = lacking
	if thorough {
		l.damage = h.worse(ctx, j, scope, true)
	} else {
		l.damage = h.compareWith(ctx, j, scope)
	}
	l.found = withoutUnits(slices.Concat(l.found, l.damage.wrong), scope.ignored)
	if scope.stable { // a job may stop such a program at any time, and systemd does not see that
		l.found = l.withClosedPortsOutside(s)
	}
	l.certain = withoutUnits(l.certain, scope.ignored)
	stops := l.addOutside(s, since)
	h.lookAtChecks(ctx, j, j.ChecksOf(sets), s, l, stops, starting)
	return nil
}

// crashWindow is how far back a watch counts crashes, so that they stop counting once they have ended.
const crashWindow = time.Hour

// withClosedPortsOutside returns the symptoms with each newly closed port as a stop, which holds but undoes nothing.
func (l *watchLook) withClosedPortsOutside(s *watchState) []verdict.Observation {
	found := slices.Clone(l.found)
	for i, o := range found {
		if o.Code == verdict.ListenerLost && !s.stands(o.Symptom) && !s.seen[keyOf(o.Symptom)].Now() {
			found[i].Code = verdict.UnitStopped
		}
	}
	return found
}

func (s *watchState) stands(symptom verdict.Symptom) bool {
	return slices.ContainsFunc(s.Troubles, hasSymptom(symptom))
}

// addOutside adds what others have stopped or unmounted, and returns those stops.
func (l *watchLook) addOutside(s *watchState, since time.Duration) (stops []update.Stop) {
	for _, stop := range l.downs.Foreign {
		if o := stopObservation(stop); stop.Age < since || s.stands(o.Symptom) {
			l.found, stops = append(l.found, o), append(stops, stop)
		}
	}
	for _, u := range l.downs.Services {
		if u.State == unit.Failed && slices.Contains(s.excused, u.Name) {
			l.found = append(l.found, verdict.Observe(verdict.UnitStopped, u.Name, "unit "+u.Name+" failed while someone else had stopped a service that it depends on")...)
			l.excused = append(l.excused, u.Name)
		}
	}
	for _, o := range l.damage.unmounted {
		if s.stands(o.Symptom) {
			l.found = append(l.found, o)
		}
	}
	return stops
}

// lookAtChecks adds the failing checks, unless a foreign stop or start may explain them. A server holds its
// rollout meanwhile. A lone host extends its watch, and counts those of the other services after verify-within.
func (h *Executor) lookAtChecks(ctx context.Context, j *converge.Journal, checks wire.HealthChecks, s *watchState, l *watchLook, stops []update.Stop, starting bool) {
	patient := !h.runner || time.Since(s.Since) < h.limits.Proven+h.hands.within
	beside := h.checksBeside(j, checks, stops)
	if len(beside) < len(checks) {
		l.unverified = verdict.Observe(verdict.PolicyCheck, "", "its checks cannot pass")
	}
	s.waits = false
	for _, o := range slices.Concat(h.hostChecks(ctx), verdict.Observe(verdict.PolicyCheck, "", h.failingChecks(ctx, beside)...)) {
		if s.stands(o.Symptom) || !patient || len(stops) == 0 && !starting {
			l.found = append(l.found, o)
			continue
		}
		if s.waits = h.runner; len(stops) > 0 {
			l.unverified = append(l.unverified, o)
		}
	}
}

func ofSet(set converge.InstalledSet) func(converge.Trouble) bool {
	return func(t converge.Trouble) bool { return t.Nonce == set.Nonce }
}

func hasSymptom(symptom verdict.Symptom) func(converge.Trouble) bool {
	return func(t converge.Trouble) bool { return keyOf(t.Fault.Symptom) == keyOf(symptom) }
}

// keyOf returns what identifies a symptom from one round to the next. A service can fail in several ways.
func keyOf(s verdict.Symptom) verdict.Symptom {
	if s.Unit != "" && !s.Code.Outside() {
		s.Code = verdict.UnitFailed
	}
	return s
}

func restartedOf(j *converge.Journal, sets []converge.InstalledSet) (units []string) {
	if j.Watching() {
		units = slices.Clone(j.Update.Services.Restart)
	}
	for _, set := range sets {
		if set.Watch != nil {
			units = append(units, set.Watch.Restarted...)
		}
	}
	return units
}

// troublesAfter returns the troubles after a look. One that stands keeps its description and its suspects.
func (h *Executor) troublesAfter(ctx context.Context, sets []converge.InstalledSet, r *watchRound, l watchLook) []converge.Trouble {
	all := slices.Concat(l.certain, l.found)
	troubles := slices.Clone(r.Troubles)
	if r.full {
		r.seen = sighted(r.seen, troubles, all)
		troubles = slices.DeleteFunc(troubles, func(t converge.Trouble) bool {
			return !r.seen[keyOf(t.Fault.Symptom)].Lasts(true) || !slices.ContainsFunc(sets, func(s converge.InstalledSet) bool { return s.Nonce == t.Nonce })
		})
	}
	for i, o := range all {
		lasts := i < len(l.certain) || r.seen[keyOf(o.Symptom)].Lasts(false)
		if lasts && hasRoom(troubles, o.Symptom) && !slices.ContainsFunc(troubles, hasSymptom(o.Symptom)) {
			alike := slices.DeleteFunc(slices.Clone(all), func(other verdict.Observation) bool { return keyOf(other.Symptom) != keyOf(o.Symptom) })
			troubles = append(troubles, h.newTrouble(ctx, sets, alike, l))
		}
	}
	for i, t := range troubles {
		if t.Fault.Symptom.Code == verdict.UnitStopped {
			troubles[i] = withUnverified(t, l.unverified)
		}
	}
	if r.full {
		r.Lost = slices.DeleteFunc(slices.Clone(l.damage.lost), func(e compare.Entry) bool {
			return e.Kind != compare.Listener || !slices.ContainsFunc(troubles, hasSymptom(e.Observation().Symptom))
		})
	}
	return troubles
}

// maxTroubles bounds the cost of a round on a host where much is down.
const maxTroubles = 16

// hasRoom reports whether a symptom may become a trouble. Those of others never displace an update's.
func hasRoom(troubles []converge.Trouble, symptom verdict.Symptom) bool {
	otherSort := func(t converge.Trouble) bool { return t.Fault.Symptom.Code.Outside() != symptom.Code.Outside() }
	return len(slices.DeleteFunc(slices.Clone(troubles), otherSort)) < maxTroubles
}

// sighted returns the sightings after a look. Those of a trouble from before the agent's start are taken as recent.
func sighted(before map[verdict.Symptom]verdict.Sightings, troubles []converge.Trouble, found []verdict.Observation) map[verdict.Symptom]verdict.Sightings {
	seen := map[verdict.Symptom]verdict.Sightings{}
	for _, t := range troubles {
		seen[keyOf(t.Fault.Symptom)] = verdict.Sightings(0).Add(true).Add(false)
	}
	for key, s := range before {
		if seen[key] = s.Add(false); seen[key] == 0 {
			delete(seen, key)
		}
	}
	for _, o := range found {
		seen[keyOf(o.Symptom)] |= verdict.Sightings(0).Add(true)
	}
	return seen
}

// newTrouble collects the evidence about a symptom that has begun to last. alike are its observations.
func (h *Executor) newTrouble(ctx context.Context, sets []converge.InstalledSet, alike []verdict.Observation, l watchLook) converge.Trouble {
	p, newest, symptom := h.hands.Packages, sets[len(sets)-1], alike[0].Symptom
	t := converge.Trouble{Nonce: newest.Nonce, Detail: verdict.Describe(alike)}
	switch {
	case symptom.Code.Outside(): // a new version may exit without an error, but so does a service that a job shuts down
		requested := slices.ContainsFunc(l.downs.Foreign, func(s update.Stop) bool { return s.Unit == symptom.Unit && s.Requested })
		t.Holds = !requested && !slices.Contains(l.excused, symptom.Unit) && slices.Contains(l.damage.restarted, symptom.Unit)
		t.Unverified = t.Holds
	case symptom.Unit != "":
		t.Detail, t.Fault = alike[0].Text, p.ServiceFault(ctx, newest, symptom.Unit)
		t.Fault.Service, t.Fault.Stopped = "", slices.Clone(l.downs.Followed)
		if failed := slices.ContainsFunc(l.downs.Failed, func(f *update.Trouble) bool { return f.Service == symptom.Unit }); failed || slices.Contains(l.damage.restarted, symptom.Unit) {
			t.Fault.Stopped = append(t.Fault.Stopped, symptom.Unit) // another one that still runs may be exempt from restarts
		}
	}
	t.Fault.Symptom = symptom
	t.Suspects = converge.Suspects(sets, p.PlanOf, t.Fault)
	return t
}
