package executor

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/evidence"
	"github.com/afloat-project/afloat/internal/agent/update"
	"github.com/afloat-project/afloat/internal/base/garbage"
	"github.com/afloat-project/afloat/internal/host/compare"
	"github.com/afloat-project/afloat/internal/host/unit"
	"github.com/afloat-project/afloat/internal/model/signals"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// watchRound looks at the host, and returns the state that follows. It runs beside Step.
func (h *Executor) watchRound(ctx context.Context, j *converge.Journal, sets []converge.InstalledSet, r watchRound) watchRound {
	defer garbage.Allow()()
	if starting, _ := h.hands.checks.Starting(ctx); starting != "" {
		return r // somebody rebooted the host
	}
	p := h.hands.Packages
	l := evidence.Look{Sets: sets, PlanOf: p.PlanOf}
	var gone losses
	l.FaultOf = func(symptom verdict.Symptom) (f converge.Fault) {
		if symptom.Code.OfSignal() {
			f = h.signalFault(ctx, sets[len(sets)-1], symptom, gone.failing)
		} else {
			f = p.ServiceFault(ctx, sets[len(sets)-1], symptom.Unit)
		}
		if isOfService(symptom) || !symptom.Code.OfSignal() {
			f.Unrelated, f.Taken = p.Unrelated(ctx, sets, symptom.Unit), h.takenPort(j, symptom)
		}
		return f
	}
	exited, err := p.Exited(ctx, r.exits, time.Now())
	for _, t := range exited {
		l.Certain = append(l.Certain, t.Observation())
	}
	next := r
	next.full = r.full || len(r.exits.Fresh) > 0 // only a full look shows whether an exit has another cause
	l.Partial = !next.full
	if err == nil && next.full {
		gone, err = h.lookAtHost(ctx, j, &next.watchState, &l)
	}
	if errors.Is(err, update.ErrExpired) { // the update can no longer be undone
		r.Troubles, r.Lost, r.Failing = nil, nil, nil
	}
	if err != nil || h.machine.Going(ctx) != "" { // the next round tries again
		r.Watch = r.Interrupted()
		return r
	}
	next.Watch = next.AfterLook(l, h.watchSettings())
	if next.full {
		next.Lost, next.Failing = next.troubledListeners(gone.entries), next.troubledSignals(gone.worked)
	}
	return next
}

// losses is what a full look has missed.
type losses struct {
	entries compare.Snapshot
	// worked and failing are the readings of the same signals, from before the update and from the look.
	worked, failing signals.Readings
}

// lookAtHost completes a full look, and returns what the host has lost.
func (h *Executor) lookAtHost(ctx context.Context, j *converge.Journal, s *watchState, l *evidence.Look) (losses, error) {
	l.Elapsed = time.Since(s.Since)
	run := update.Scope{Running: l.Elapsed, Failing: s.exits.Recent()}
	downs, err := h.hands.Packages.Downs(ctx, s.baselineIn(l.Sets), run)
	if err != nil {
		return losses{}, err
	}
	scope := scope{update: true, inRotation: true, stable: l.Elapsed > h.limits.Proven, lost: s.Lost, crashesSince: time.Now().Add(-min(l.Elapsed, crashWindow))}
	scope.ignored = s.ignore(downs, run, h.watchInterval())
	if started := h.startKilled(ctx, s, downs); len(started) > 0 {
		scope.ignored, l.Starting = append(scope.ignored, started...), true
	}
	scope.restarted = restartedOf(j, l.Sets)
	scope.restartLoss = slices.ContainsFunc(s.Troubles, func(t converge.Trouble) bool { return t.Fault.Symptom.Code == verdict.RestartLoss })
	// A service that someone restarts may take a while to answer, and may close a port on purpose.
	for _, u := range downs.Services {
		if startedByOthers(u, l.Elapsed) {
			scope.restarted = slices.DeleteFunc(scope.restarted, func(name string) bool { return name == u.Name })
			justStarted := u.Resident && u.Age < 2*h.watchInterval()
			l.Starting = l.Starting || justStarted
		}
		if u.State == unit.Failed && slices.Contains(s.excused, u.Name) {
			l.Excused = append(l.Excused, u.Name)
		}
	}
	var d damage
	if thorough := j.Watching() || s.Holds(); thorough {
		d = h.worse(ctx, j, scope, true)
	} else {
		d = h.compareWith(ctx, j, scope)
	}
	for _, t := range downs.Failed {
		l.Symptoms, l.Failed = append(l.Symptoms, t.Observation()), append(l.Failed, t.Service)
	}
	l.Symptoms = evidence.WithoutUnits(slices.Concat(l.Symptoms, d.wrong), scope.ignored)
	l.Certain = evidence.WithoutUnits(l.Certain, scope.ignored)
	l.Restarted, l.Followed, l.Unmounted = d.restarted, downs.Followed, d.unmounted
	l.Stops = s.RelevantStops(stopsOf(downs.Foreign), l.Elapsed)
	checks := j.ChecksOf(l.Sets)
	beside := h.checksBeside(j, checks, slices.Concat(l.Stops, s.Unexplained()))
	l.ChecksLeftOut = len(beside) < len(checks)
	gone := losses{entries: d.lost}
	gone.worked, gone.failing = h.watchSignals(ctx, j, s, scope.ignored)
	l.Checks = slices.Concat(gone.failing.Observations(), h.hostChecks(ctx), verdict.Observe(verdict.PolicyCheck, "", h.failingChecks(ctx, beside)...))
	return gone, nil
}

// startKilled starts the services that were killed for the first time in a watch, and returns them.
func (h *Executor) startKilled(ctx context.Context, s *watchState, downs update.Downs) []string {
	killed := downs.Killed(s.revived)
	if len(killed) == 0 || h.restriction() != "" || h.hands.Packages.Services.Revive(ctx, killed) != nil {
		return nil
	}
	h.log.Warn("started services that SIGKILL had ended; their next failure counts against the update", "units", killed)
	s.revived = slices.Concat(s.revived, killed)
	return killed
}

// crashWindow is how far back a watch counts crashes, so that they stop counting once they have ended.
const crashWindow = time.Hour

// baselineIn returns the update to compare with: the oldest that has a trouble, or else the newest.
// A later update's baseline has the services that an earlier one has killed as down already.
func (s *watchState) baselineIn(sets []converge.InstalledSet) converge.InstalledSet {
	for _, set := range sets {
		if slices.ContainsFunc(s.Troubles, func(t converge.Trouble) bool { return t.Nonce == set.Nonce }) {
			return set
		}
	}
	return sets[len(sets)-1]
}

// ignore returns the units whose symptoms are someone else's doing, and remembers them for the next look.
// An excuse ends once its service has run for some time.
func (s *watchState) ignore(downs update.Downs, run update.Scope, recovery time.Duration) []string {
	recovered := func(name string) bool {
		return slices.ContainsFunc(downs.Services, func(u unit.Service) bool { return u.Name == name && u.Runs() && u.Age > recovery })
	}
	s.excused = slices.DeleteFunc(slices.Concat(s.excused, downs.Excused), recovered)
	s.excused = slices.Compact(slices.Sorted(slices.Values(s.excused)))
	lacking := slices.DeleteFunc(s.exits.Recent(), func(name string) bool { return !downs.Lacks(name, downs.Within(run.Jobs())) })
	ignored := slices.Concat(downs.Ignored(), s.excused, lacking, s.lacking)
	s.exits.Forget(ignored)
	s.lacking = lacking
	return ignored
}

// startedByOthers reports whether someone has started a service within some time. systemd's own restarts do not count.
func startedByOthers(u unit.Service, within time.Duration) bool {
	down := u.State == unit.Stopped || u.State == unit.Failed
	return !down && u.Restarts == 0 && u.Age < within
}

// troubledListeners returns the lost listeners that belong to a trouble.
func (s *watchState) troubledListeners(lost compare.Snapshot) compare.Snapshot {
	return slices.DeleteFunc(slices.Clone(lost), func(e compare.Entry) bool {
		return e.Kind != compare.Listener || !s.Stands(e.Observation().Symptom)
	})
}

// troubledSignals returns the signals that belong to a trouble.
func (s *watchState) troubledSignals(all signals.Readings) signals.Readings {
	return all.Where(func(r signals.Reading) bool { return s.Stands(r.Observation().Symptom) })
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
