package evidence

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/model/signals"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// These divide the setting verify-within. The comments give the result for its default.
const (
	signalShare = 20  // 30 s: how long a signal may fail on a host without a drain, and how long a pass counts
	rereadShare = 120 // 5 s: the pause before a signal that does not work is read again
)

// Signals is what the health checks know of the signals. Its zero value begins them.
// They run several times a second, and a service must not get a request each time.
type Signals struct {
	// Last has the newest reading of each subject.
	Last signals.Readings
	// all is the CLOCK_BOOTTIME at which every subject was read, and some the one at which any was.
	all, some time.Duration
	// overloaded are the subjects that other clients have kept busy at any reading.
	overloaded signals.Readings
}

// Due returns those of the readings from before a change that are to be taken again. now is CLOCK_BOOTTIME.
func (g Signals) Due(before signals.Readings, now time.Duration, s Settings) signals.Readings {
	switch {
	case g.all == 0, now-g.all >= s.Within/signalShare:
		return before
	case now-g.some < s.Within/rereadShare:
		return nil
	}
	return before.Where(func(r signals.Reading) bool { return g.Last.Of(r.Subject).State != signals.Works })
}

// After returns what is known once the readings that were due have been taken.
func (g Signals) After(before, due, taken signals.Readings, now time.Duration) Signals {
	if len(due) == 0 {
		return g
	}
	g.Last, g.some = g.Last.Where(func(r signals.Reading) bool { return !due.Has(r.Subject) }).Updated(taken), now
	g.overloaded = g.overloaded.Updated(taken.Where(func(r signals.Reading) bool { return r.Overloaded }))
	if len(due) == len(before) {
		g.all = now
	}
	return g
}

// WithoutOverloaded returns the readings from before a change that still count, some time after it. Clients can keep a
// service in rotation busy for as long as they like, and must not keep an update from it that way. Such a service gets
// half of the checks' time, in case it is only starting.
func (g Signals) WithoutOverloaded(before signals.Readings, elapsed time.Duration, u *converge.Update, s Settings) signals.Readings {
	if s.Drains || elapsed < s.limitOf(verdict.Symptom{}, u)/2 {
		return before
	}
	return before.Where(func(r signals.Reading) bool {
		return !g.overloaded.Has(r.Subject) || g.Last.Of(r.Subject).State != signals.NotReady
	})
}

// Overloaded reports whether other clients have kept any subject busy.
func (g Signals) Overloaded() bool { return len(g.overloaded) > 0 }

// WithSignals returns the examination with the signals that no longer work. A service that is not ready
// has all of verify-within to answer.
func (e Examination) WithSignals(before, after signals.Readings) Examination {
	failing, notReady := signals.Compare(before, after)
	e.Wrong, e.SignalFails = append(failing, notReady...).Observations(), len(failing) > 0
	return e
}

// Forgiving returns the examination without the sites that were broken before an undo, once they have had some time.
// An undo cannot repair what a deployment has broken, and the host must not stop patching for that.
func (e Examination) Forgiving(before, after signals.Readings, broken []signals.Subject, failing time.Duration, s Settings) Examination {
	if failing < s.Within/graceShare {
		return e
	}
	rest := e.WithSignals(before.Where(func(r signals.Reading) bool { return !slices.Contains(broken, r.Subject) }), after)
	rest.Forgiven = len(rest.Wrong) < len(e.Wrong)
	return rest
}

// hurries reports whether a failing signal counts before verify-within is over. Clients get the errors of a host without
// a drain. A service that always fails for a while after its start does so without the update too, so that trial has the
// full time, and the search is patient from then on.
func (s Settings) hurries(u *converge.Update) bool { return !s.Drains && u.Active() && u.MayHurry() }

// afterSignals notes for how long a signal has failed in a row.
func (v Verification) afterSignals(e Examination, s Settings) Verification {
	switch {
	case !e.SignalFails:
		v.signalFails = false
	case !v.signalFails:
		v.signalFails, v.signalSince = true, e.Now
	case e.Now-v.signalSince >= s.Within/signalShare/2:
		v.signalLasted = true
	}
	return v
}

// signalCounts reports whether a signal has failed for long enough to begin the search early.
func (v Verification) signalCounts(e Examination, u *converge.Update, s Settings) bool {
	return v.signalFails && s.hurries(u) && e.Now-v.signalSince >= s.Within/signalShare
}
