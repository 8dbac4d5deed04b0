package evidence

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// Examination is what one run of the health checks has seen after an action.
type Examination struct {
	// Began is the CLOCK_BOOTTIME of the first run after the action, and Now that of the end of this one.
	Began, Now time.Duration
	// Wrong is what fails.
	Wrong []verdict.Observation
	// Final is set if waiting will not help. Lost is set if something is gone that is rarely just late, such as a route.
	Final, Lost bool
	// Starting is set if Wrong is only a service that needs more time.
	Starting bool
	// SignalFails is set if Wrong has a signal that fails, and is not merely waiting for its service.
	SignalFails bool
	// Forgiven is set if the policy's checks or signals fail, and are not in Wrong because of Settings.Forgives or Forgiving.
	Forgiven bool
	// UnhealthyBefore is set if the host failed in this way before the action.
	UnhealthyBefore bool

	// Stops are the foreign stops since the action began. Jobs are those, and the ones from shortly before.
	Stops, Jobs []Stop
	// Touched are the services that the action restarts. Dependents are those in Wrong that depend on one of Jobs.
	Touched, Dependents []string
	// OtherChecksFail runs the policy's checks that name no service of Stops. It may be nil without Stops.
	OtherChecksFail func() bool
	// Unmounted are the file systems that someone else has unmounted. MountedByHand are the temporary ones among them.
	Unmounted     []verdict.Observation
	MountedByHand []string
}

func (e Examination) elapsed() time.Duration { return e.Now - e.Began }

// Verification is what the health checks remember from one run to the next. Its zero value begins them.
type Verification struct {
	// last is the symptom of the last run, and lastSince the CLOCK_BOOTTIME since which it has been.
	last      verdict.Symptom
	lastSince time.Duration
	// awaited is the CLOCK_BOOTTIME until which they have waited for the end of a foreign stop, of which there were awaitedJobs.
	awaited     time.Duration
	awaitedJobs int
	// signalFails is set while a signal fails, since the CLOCK_BOOTTIME signalSince. signalLasted stays set once that was no moment.
	signalFails, signalLasted bool
	signalSince               time.Duration
}

// Result is the result of the health checks.
type Result struct {
	converge.Probes
	// Outside is what others have stopped or unmounted during an update.
	Outside []converge.Trouble
	// After and Disturbed are those of converge.Fault, for a failure.
	After     time.Duration
	Disturbed bool
}

const (
	// graceShare divides verify-within into the time for which a loss may be temporary, and for which
	// failing checks of a policy keep a reverted host out of rotation.
	graceShare = 10
	// reconnects is how long an agent that has just started may take to reach the server, even if
	// the time for the checks is already over.
	reconnects = time.Minute
)

// Forgives reports whether the policy's checks no longer count after they have failed for some time.
// That is so after a revert, because they then fail as they did before the change.
func (s Settings) Forgives(checks converge.ActionChecks, failing time.Duration) bool {
	return checks.Reverting && failing >= s.Within/graceShare
}

// Judge returns the result of the health checks after one more run, and what to remember for the next.
func (v Verification) Judge(e Examination, j *converge.Journal, s Settings) (r Result, next Verification) {
	var unverifiedChecks []verdict.Observation
	v = v.afterSignals(e, s)
	switch doubt := e.doubt(j.Update, s); {
	case doubt == awaitStart:
		v.awaited, v.awaitedJobs = e.Now, len(e.Jobs)
		v.signalFails, v.signalLasted = false, false
		r.Lacking = verdict.Describe(e.Wrong) + "; " + slices.Concat(e.Stops, e.Jobs)[0].Observation().Text
	case doubt == unverified:
		r.Known, unverifiedChecks = true, e.Wrong
	case len(e.Wrong) > 0:
		r, v = v.judgeFailure(e, j, s)
	case j.Update.Active() && e.elapsed() < j.Update.MustHold(s.Within):
		v.last = verdict.Symptom{}
		r.Lacking = "waiting to see whether the failure comes back"
	default:
		r.Known, r.Forgiven, r.WarmedUp = true, e.Forgiven, v.signalLasted
	}
	r.Outside = e.outside(j.Update, unverifiedChecks)
	return r, v
}

// judgeFailure decides whether a failure counts yet. It does once the time is up, or sooner if waiting cannot help.
func (v Verification) judgeFailure(e Examination, j *converge.Journal, s Settings) (Result, Verification) {
	symptom, failure := gravest(e.Wrong), verdict.Describe(e.Wrong)
	// A job may start a service again between the look that misses it and the question who has stopped it.
	repeated := v.last == symptom
	if !repeated || e.Starting {
		v.last, v.lastSince = symptom, e.Now
	}
	waited, checked := v.timesOf(e, j, s)
	staysLost := e.Lost && checked > s.Within/graceShare
	hopeless := e.Final || staysLost || v.signalCounts(e, j.Update, s)
	unreachable := symptom.Code == verdict.Unreachable
	mayReconnect := unreachable && checked < cmp.Or(s.Reconnect, min(s.Within, reconnects))
	if certain := repeated && hopeless; !certain {
		if waited < s.limitOf(symptom, j.Update) || mayReconnect {
			return Result{Probes: converge.Probes{Lacking: failure}}, v
		}
		failure = fmt.Sprintf("%s (still failing after %s)", failure, humanize.Rounded(waited))
	}
	// The policy's checks run last, so all else passes. After a slow revert, the time is up before Forgives applies.
	if symptom.Code == verdict.PolicyCheck && j.ActionChecks.Reverting {
		return Result{Probes: converge.Probes{Known: true, Forgiven: true}}, v
	}
	return Result{
		Probes:    converge.Probes{Known: true, Failed: failure, Symptom: symptom, Excused: unreachable || e.UnhealthyBefore},
		After:     v.lastSince - e.Began,
		Disturbed: len(e.Stops) > 0 || slices.Contains(e.Dependents, symptom.Unit),
	}, v
}

// timesOf returns how long the host has had to become healthy, and how long this agent has checked it.
func (v Verification) timesOf(e Examination, j *converge.Journal, s Settings) (waited, checked time.Duration) {
	if jobEnded := len(e.Jobs) < v.awaitedJobs; jobEnded { // the awaited service needs its time too
		return e.Now - v.awaited, e.Now - v.awaited
	}
	// Also an agent that is started again and again comes to an end. A local run may be resumed days later.
	if since, acted := Disrupted(j); acted && !s.Lone {
		return e.Now - since, e.elapsed()
	}
	return e.elapsed(), e.elapsed()
}

// limitOf returns how long a symptom may last. A search's trials have less time, but a boot or a connection is no faster in them.
func (s Settings) limitOf(symptom verdict.Symptom, u *converge.Update) time.Duration {
	needsFullTime := symptom.Code == verdict.Unreachable || symptom.Code == verdict.BootUnready
	if needsFullTime || !u.Active() {
		return s.Within
	}
	return u.VerifyWithin(s.Within)
}

// gravest returns the symptom that stands for some observations: a lost network, or else the first.
func gravest(all []verdict.Observation) verdict.Symptom {
	return all[max(0, slices.IndexFunc(all, func(o verdict.Observation) bool { return o.Code == verdict.NetworkLost }))].Symptom
}

// Disrupted reports whether the current order has acted on the host, and since which CLOCK_BOOTTIME the host should work again.
func Disrupted(j *converge.Journal) (since time.Duration, acted bool) {
	u := j.Update
	if ofOrder := u != nil && u.Nonce == j.Desired.Nonce; ofOrder || u.Active() {
		return u.Since, true
	}
	last := j.OrderedAction
	if last == nil || !last.Done || last.Nonce != j.Desired.Nonce {
		return 0, false
	}
	if last.Boot == j.Boot { // it ended no boot
		since = last.Began
	}
	return since, true
}
