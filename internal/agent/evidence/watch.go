package evidence

import (
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// Watch is what the looks at a host in rotation have found. The agent stores its exported fields.
// No method changes what a copy shares.
type Watch struct {
	// After is the nonce of the last package order.
	After string `json:"after"`
	// Lasting is set if a trouble is followed to its end, even beyond the watch period.
	Lasting  bool               `json:"lasting,omitempty"`
	Troubles []converge.Trouble `json:"troubles,omitempty"`

	seen sightings
	// waits is set while a lone host's checks fail, and do not count yet.
	waits bool
	// reviewed is set once a look has compared the unexplained troubles with all watched updates.
	reviewed bool
}

// Follow returns the watch once the journal's package order has ended. An undo has tested the troubles whose
// suspects it has taken back, so those have to show again. now is CLOCK_BOOTTIME.
func (w Watch) Follow(j *converge.Journal, now time.Duration, planOf func(converge.InstalledSet) *converge.Plan) Watch {
	u := j.Update
	var undone []packages.Package
	for _, work := range u.Undoes {
		if plan := planOf(work.Of); plan != nil {
			undone = append(undone, plan.PackagesOf(work.Units)...)
		}
	}
	troubles := slices.DeleteFunc(slices.Clone(w.Troubles), func(t converge.Trouble) bool {
		return slices.ContainsFunc(t.Suspects, func(p packages.Package) bool { return slices.Contains(undone, p) })
	})
	if !u.Undo {
		troubles = append(troubles, u.Outside...)
	}
	if t, found := j.EarlierTrouble(now, planOf); found && !stands(troubles, t.Fault.Symptom) {
		troubles = append(troubles, t)
	}
	return Watch{After: u.Nonce, Lasting: w.Lasting || u.Watch > 0, Troubles: troubles}
}

// Interrupted returns the watch after a gap in its looks. The troubles stand, but a new symptom has to be seen anew.
func (w Watch) Interrupted() Watch {
	w.seen, w.waits = nil, false
	return w
}

// Sets returns the updates to look at, oldest first. now is CLOCK_BOOTTIME.
func (w Watch) Sets(j *converge.Journal, now time.Duration, s Settings) []converge.InstalledSet {
	inPeriod := j.Watched(now)
	if len(inPeriod)+len(w.Troubles) == 0 {
		return nil
	}
	var sets []converge.InstalledSet
	for _, set := range j.Installed {
		troubled := w.Lasting && slices.ContainsFunc(w.Troubles, func(t converge.Trouble) bool { return t.Nonce == set.Nonce && holds(t) })
		ofOtherRun := s.Lone && set.Nonce != j.Desired.Nonce
		if (troubled || hasSet(inPeriod, set.Nonce)) && !ofOtherRun {
			sets = append(sets, set)
		}
	}
	return sets
}

func hasSet(sets []converge.InstalledSet, nonce string) bool {
	return slices.ContainsFunc(sets, func(set converge.InstalledSet) bool { return set.Nonce == nonce })
}

const (
	lookEvery = 30 * time.Second
	// calmFactor stretches the time between looks after the soak, while nothing is wrong.
	calmFactor = 4
)

// LookEvery returns the shortest time between two full looks.
func (s Settings) LookEvery() time.Duration { return min(lookEvery, s.Proven/10) }

// Interval returns the time until the next full look. now is CLOCK_BOOTTIME.
func (w Watch) Interval(j *converge.Journal, now time.Duration, s Settings) time.Duration {
	doubtful := false
	for symptom := range w.seen {
		doubtful = doubtful || !symptom.Code.Outside()
	}
	if urgent := doubtful && len(j.Watched(now)) > 0; urgent || j.Watching() {
		return s.LookEvery()
	}
	return calmFactor * s.LookEvery()
}

// Stands reports whether a symptom is among the troubles.
func (w Watch) Stands(symptom verdict.Symptom) bool { return stands(w.Troubles, symptom) }

func stands(troubles []converge.Trouble, symptom verdict.Symptom) bool {
	return slices.ContainsFunc(troubles, func(t converge.Trouble) bool { return keyOf(t.Fault.Symptom) == keyOf(symptom) })
}

// Unexplained returns the services whose failure no update explains. The checks treat them as stopped by someone else.
func (w Watch) Unexplained() []Stop { return unexplained(w.Troubles) }

func unexplained(troubles []converge.Trouble) (stops []Stop) {
	for _, t := range troubles {
		if t.Fault.Symptom.Code == verdict.Unexplained {
			stops = append(stops, Stop{Unit: t.Fault.Symptom.Unit, Unexplained: t.Detail})
		}
	}
	return stops
}

// Holds reports whether any trouble is more than news.
func (w Watch) Holds() bool { return slices.ContainsFunc(w.Troubles, holds) }

func holds(t converge.Trouble) bool { return t.Holds || !t.Fault.Symptom.Code.Outside() }

// Undecided reports whether the last look has found a symptom that may yet become a trouble.
func (w Watch) Undecided() bool {
	for symptom, seen := range w.seen {
		isNew := seen.Now() && !w.Stands(symptom)
		if isNew && !symptom.Code.Outside() && hasRoom(w.Troubles, symptom) {
			return true
		}
	}
	return w.waits
}

// Quiet reports whether a look that finds nothing would leave the watch as it is.
func (w Watch) Quiet() bool { return len(w.Troubles)+len(w.seen) == 0 && !w.waits }

// SameTroubles reports whether two watches have troubles with the same effect.
func (w Watch) SameTroubles(other Watch) bool {
	return slices.EqualFunc(w.Troubles, other.Troubles, func(a, b converge.Trouble) bool {
		return a.Nonce == b.Nonce && a.Fault.Symptom == b.Fault.Symptom && a.Holds == b.Holds && a.LeftFailed == b.LeftFailed
	})
}

// Same reports whether two watches also remember the same looks.
func (w Watch) Same(other Watch) bool {
	sameLooks := w.waits == other.waits && w.reviewed == other.reviewed && maps.Equal(w.seen, other.seen)
	return sameLooks && w.SameTroubles(other)
}
