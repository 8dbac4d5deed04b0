package evidence

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// This file keeps what backups, deployments and administrators do from counting against a change.

// Stop is a clean stop of a service that afloat did not cause.
type Stop struct {
	Unit string
	Age  time.Duration
	// Requested is unset if the service has exited by itself, or was told to without systemd.
	Requested bool
	// Unexplained is set for a failure that counts as a stop, because no update that the service uses explains it.
	// It describes that failure.
	Unexplained string
}

// Observation returns the stop as a symptom.
func (s Stop) Observation() verdict.Observation {
	if s.Unexplained != "" {
		return verdict.Observation{Symptom: verdict.Symptom{Code: verdict.Unexplained, Unit: s.Unit}, Text: converge.UnexplainedDetail(s.Unexplained)}
	}
	text := "unit " + s.Unit + " was stopped by someone else"
	if !s.Requested {
		text = "unit " + s.Unit + " has exited without an error"
	}
	return verdict.Observation{Symptom: verdict.Symptom{Code: verdict.UnitStopped, Unit: s.Unit}, Text: text}
}

// WithoutUnits returns the observations that concern none of some units.
func WithoutUnits(all []verdict.Observation, units []string) []verdict.Observation {
	return slices.DeleteFunc(slices.Clone(all), func(o verdict.Observation) bool { return slices.Contains(units, o.Unit) })
}

// doubt is what the health checks make of a failure while someone else has stopped a service.
type doubt int

const (
	noDoubt    doubt = iota // the failure counts
	awaitStart              // the service's return may end it
	unverified              // it has not returned, and the update stays without a verdict
)

// dependentsWait multiplies verify-within into the time for which a restarted service may wait for the stopped
// one that it depends on. No undo would bring it back, and nobody else starts it afterwards.
const dependentsWait = 6

// doubt decides whether the failures count. Checks, and services that the change has left alone, may need the
// stopped service. Once the wait is over, an undo tests that, unless the checks are of the stopped service itself.
// A host with a drain waits longer, and never returns to rotation while its checks fail.
func (e Examination) doubt(u *converge.Update, s Settings) doubt {
	if len(e.Wrong) == 0 || len(e.Jobs) == 0 {
		return noDoubt
	}
	within := s.Within
	if u.Active() {
		within = u.VerifyWithin(within)
	}
	ofChange := func(o verdict.Observation) bool { return o.Unit == "" || slices.Contains(e.Touched, o.Unit) }
	independent := func(o verdict.Observation) bool { return !slices.Contains(e.Dependents, o.Unit) }
	damage := slices.DeleteFunc(slices.Clone(e.Wrong), func(o verdict.Observation) bool { return o.Code.OfCheck() })
	onlyDependentsFail := len(damage) > 0 && !slices.ContainsFunc(damage, independent)
	inLongWait := e.elapsed() < dependentsWait*within
	switch {
	case onlyDependentsFail && inLongWait: // they can start once the stopped service is back
		return awaitStart
	case len(e.Stops) == 0, slices.ContainsFunc(damage, ofChange): // no stop during the change explains it
		return noDoubt
	case e.elapsed() < within:
		return awaitStart
	case len(damage) > 0, !u.Active(): // only the checks of an update get more time
		return noDoubt
	case s.Drains && inLongWait:
		return awaitStart
	case e.Wrong[0].Code == verdict.HostCheck, e.OtherChecksFail(): // a check fails that is not about the stopped service
		return noDoubt
	case s.Drains: // it must not return to rotation
		return awaitStart
	}
	return unverified
}

// outside returns what others have done during an update, for its report. failing are the checks that stay unverified.
func (e Examination) outside(u *converge.Update, failing []verdict.Observation) (troubles []converge.Trouble) {
	if !u.Active() {
		return nil
	}
	for _, stop := range e.Stops {
		t := outsideTrouble(u.Nonce, stop.Observation())
		mayHaveQuit := !stop.Requested && slices.Contains(e.Touched, stop.Unit)
		t.Holds, t.Unverified = true, mayHaveQuit || stop.Unexplained != ""
		troubles = append(troubles, withUnverified(t, failing))
	}
	for _, o := range e.Unmounted {
		t := outsideTrouble(u.Nonce, o)
		t.Holds = !slices.Contains(e.MountedByHand, o.Unit)
		troubles = append(troubles, t)
	}
	return troubles
}

func outsideTrouble(nonce string, o verdict.Observation) converge.Trouble {
	return converge.Trouble{Nonce: nonce, Detail: o.Text, Fault: converge.Fault{Symptom: o.Symptom}}
}

// withUnverified adds to a foreign stop the checks that fail while it lasts.
func withUnverified(t converge.Trouble, checks []verdict.Observation) converge.Trouble {
	if len(checks) > 0 && !t.Unverified {
		t.Holds, t.Unverified, t.Detail = true, true, t.Detail+"; meanwhile, "+verdict.Describe(checks)
	}
	return t
}
