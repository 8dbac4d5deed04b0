package evidence

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// Look is what one look at a host in rotation has seen.
type Look struct {
	// Sets is the result of Watch.Sets. It must not be empty.
	Sets []converge.InstalledSet
	// Elapsed is the time since the last package order ended.
	Elapsed time.Duration
	// Partial is set if the look has searched only for Certain symptoms, so that it ends no trouble.
	Partial bool

	// Certain symptoms count at once. Symptoms count once they last.
	Certain, Symptoms []verdict.Observation
	// Checks are the failing signals, the failing checks of the host, and those of the policies. They count like Symptoms,
	// unless Stops or Starting may explain them.
	Checks []verdict.Observation
	// ChecksLeftOut is set if some checks were not run, because they name a service of Stops.
	ChecksLeftOut bool

	// Stops is the result of Watch.RelevantStops.
	Stops []Stop
	// Starting is set if someone else has just started a service, which may not answer yet.
	Starting bool
	// Excused are the services that have failed for lack of one that someone else had stopped.
	Excused []string
	// Unmounted are the file systems that have gone since the update.
	Unmounted []verdict.Observation
	// Restarted are the services that the updates have restarted. Failed have ended with an error, and
	// Followed went down with another one.
	Restarted, Failed, Followed []string

	// FaultOf and PlanOf read what is too costly for every look. They are called only for a new trouble.
	FaultOf func(verdict.Symptom) converge.Fault
	PlanOf  func(converge.InstalledSet) *converge.Plan
}

// RelevantStops returns the foreign stops that concern the watch: those since the last package order
// ended, and those that are troubles already.
func (w Watch) RelevantStops(all []Stop, elapsed time.Duration) []Stop {
	return slices.DeleteFunc(slices.Clone(all), func(s Stop) bool { return s.Age >= elapsed && !w.Stands(s.Observation().Symptom) })
}

// AfterLook returns the watch after a look. A symptom becomes a trouble once it lasts, and the trouble
// keeps its description and its suspects until the symptom has stayed away.
func (w Watch) AfterLook(l Look, s Settings) Watch {
	counted, excused := w.sortChecks(l, s)
	found := slices.Concat(l.Certain, w.symptomsIn(l, s), w.outsideIn(l), counted)
	troubles := slices.Clone(w.Troubles)
	if !l.Partial {
		w.seen, w.waits = w.seen.after(w.Troubles, found), s.Lone && len(excused) > 0
		troubles = slices.DeleteFunc(troubles, func(t converge.Trouble) bool {
			return !w.seen.of(t.Fault.Symptom).Lasts(true) || !hasSet(l.Sets, t.Nonce)
		})
	}
	if !l.Partial && !w.reviewed && len(w.Unexplained()) > 0 {
		troubles, w.reviewed = l.reviewed(troubles, found), true
	}
	for i, o := range found {
		counts := i < len(l.Certain) || w.seen.of(o.Symptom).Lasts(false)
		justUnexplained := len(unexplained(troubles)) > len(w.Unexplained())
		if o.Code.OfCheck() && justUnexplained { // the next look decides whether that service excuses it
			continue
		}
		if counts && !stands(troubles, o.Symptom) && hasRoom(troubles, o.Symptom) {
			troubles = append(troubles, l.newTrouble(o.Symptom, found))
		}
	}
	for i, t := range troubles {
		if t.Fault.Symptom.Code == verdict.UnitStopped {
			if !l.Partial {
				t.LeftFailed = len(l.Stops) == 0 && slices.Contains(l.Excused, t.Fault.Symptom.Unit)
			}
			troubles[i] = withUnverified(t, l.unverified(excused))
		}
	}
	w.Troubles = troubles
	return w
}

// symptomsIn returns the symptoms of a look. Once the update is stable, a newly closed port is taken for a
// stop, which holds but undoes nothing: a job may stop a supervised program, and systemd does not see that.
func (w Watch) symptomsIn(l Look, s Settings) []verdict.Observation {
	symptoms, stable := slices.Clone(l.Symptoms), l.Elapsed > s.Proven
	for i, o := range symptoms {
		isNew := !w.Stands(o.Symptom) && !w.seen.of(o.Symptom).Now()
		if stable && isNew && o.Code == verdict.ListenerLost {
			symptoms[i].Code = verdict.UnitStopped
		}
	}
	return symptoms
}

// outsideIn returns what others have stopped or unmounted. In rotation, an unmount only keeps an earlier trouble alive.
func (w Watch) outsideIn(l Look) (found []verdict.Observation) {
	for _, stop := range l.Stops {
		found = append(found, stop.Observation())
	}
	for _, unit := range l.Excused {
		found = append(found, verdict.Observe(verdict.UnitStopped, unit, "unit "+unit+" failed while someone else had stopped a service that it depends on")...)
	}
	for _, o := range l.Unmounted {
		if w.Stands(o.Symptom) {
			found = append(found, o)
		}
	}
	return found
}

// sortChecks divides the failing checks into those that count, and those that a foreign stop or start may explain.
// A server holds its rollout meanwhile. A lone host extends its watch, and counts them after verify-within.
func (w Watch) sortChecks(l Look, s Settings) (counted, excused []verdict.Observation) {
	disturbed := len(l.Stops) > 0 || len(w.Unexplained()) > 0 || l.Starting
	patient := !s.Lone || l.Elapsed < s.Proven+s.Within
	for _, o := range l.Checks {
		if disturbed && patient && !w.Stands(o.Symptom) {
			excused = append(excused, o)
		} else {
			counted = append(counted, o)
		}
	}
	return counted, excused
}

// unverified returns the checks whose result a foreign stop leaves open.
func (l Look) unverified(excused []verdict.Observation) (checks []verdict.Observation) {
	if l.ChecksLeftOut {
		checks = verdict.Observe(verdict.PolicyCheck, "", "its checks cannot pass")
	}
	if len(l.Stops) > 0 {
		checks = append(checks, excused...)
	}
	return checks
}

// maxTroubles bounds the cost of a look on a host where much is down.
const maxTroubles = 16

// hasRoom reports whether a symptom may become a trouble. Those of others never displace an update's.
func hasRoom(troubles []converge.Trouble, symptom verdict.Symptom) bool {
	otherSort := func(t converge.Trouble) bool { return t.Fault.Symptom.Code.Outside() != symptom.Code.Outside() }
	return len(slices.DeleteFunc(slices.Clone(troubles), otherSort)) < maxTroubles
}

// newTrouble collects the evidence about a symptom that has begun to count.
func (l Look) newTrouble(symptom verdict.Symptom, found []verdict.Observation) converge.Trouble {
	alike := slices.DeleteFunc(slices.Clone(found), func(o verdict.Observation) bool { return keyOf(o.Symptom) != keyOf(symptom) })
	symptom = alike[0].Symptom
	t := converge.Trouble{Nonce: l.Sets[len(l.Sets)-1].Nonce, Detail: verdict.Describe(alike)}
	switch {
	case symptom.Code.Outside():
		t.Holds = l.mayHaveQuit(symptom.Unit)
		t.Unverified = t.Holds
	case symptom.Unit != "", symptom.Code.OfSignal():
		t.Fault = l.FaultOf(symptom)
		t.Detail = t.Fault.Describing(alike[0].Text)
		t.Fault.Service, t.Fault.Stopped = "", l.toRenew(symptom.Unit)
	}
	t.Fault.Symptom = symptom
	t.Suspects = converge.Suspects(l.Sets, l.PlanOf, t.Fault)
	if len(t.Suspects) == 0 && t.Fault.Narrowed() {
		return t.AsUnexplained()
	}
	return t
}

// reviewed returns the troubles with suspects for the unexplained ones, if an earlier update in its watch period has any.
// The checks of an order compare a failure only with the updates of that order.
func (l Look) reviewed(troubles []converge.Trouble, found []verdict.Observation) []converge.Trouble {
	for i, t := range troubles {
		stillFails := slices.ContainsFunc(found, func(o verdict.Observation) bool { return keyOf(o.Symptom) == keyOf(t.Fault.Symptom) })
		if t.Fault.Symptom.Code != verdict.Unexplained || !stillFails || len(l.Sets) < 2 {
			continue
		}
		if again := l.newTrouble(t.Fault.Symptom, found); len(again.Suspects) > 0 {
			troubles[i] = again
		}
	}
	return troubles
}

// mayHaveQuit reports whether a stop may be the update's doing after all. A new version may exit without
// an error, but so does a service that a job shuts down.
func (l Look) mayHaveQuit(unit string) bool {
	requested := slices.ContainsFunc(l.Stops, func(s Stop) bool { return s.Unit == unit && s.Requested })
	return !requested && !slices.Contains(l.Excused, unit) && slices.Contains(l.Restarted, unit)
}

// toRenew returns the services that an undo has to restart because one has a symptom. That one is left out
// if it still runs and the update has not restarted it, because it may be exempt from restarts.
func (l Look) toRenew(unit string) []string {
	units := slices.Clone(l.Followed)
	if slices.Contains(l.Failed, unit) || slices.Contains(l.Restarted, unit) {
		units = append(units, unit)
	}
	return units
}
