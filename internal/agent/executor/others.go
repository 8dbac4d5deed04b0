package executor

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/update"
	"github.com/afloat-project/afloat/internal/host/compare"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// This file keeps what backups, deployments and administrators do during a change from counting against it.

func stopObservation(s update.Stop) verdict.Observation {
	text := "unit " + s.Unit + " was stopped by someone else"
	if !s.Requested {
		text = "unit " + s.Unit + " has exited without an error"
	}
	return verdict.Observation{Symptom: verdict.Symptom{Code: verdict.UnitStopped, Unit: s.Unit}, Text: text}
}

func withoutUnits(all []verdict.Observation, units []string) []verdict.Observation {
	return slices.DeleteFunc(slices.Clone(all), func(o verdict.Observation) bool { return slices.Contains(units, o.Unit) })
}

// scopeOf returns what the last action has done to the services. It may run beside Step, given a copy of the journal.
func (h *Executor) scopeOf(j *converge.Journal) (of converge.InstalledSet, s update.Scope) {
	s.Running, s.Rebooted = time.Since(h.beganAt(j)), j.OrderedAction.Boot != j.Boot || j.OrderedAction.Action.Boots()
	if c, _ := h.comparisonFor(j.OrderedAction); c != nil { // compareWith reports a damaged file
		s.Touched = c.Touched
	}
	u := j.Update
	if u == nil || u.Nonce != j.OrderedAction.Nonce {
		return of, s
	}
	s.Touched, s.Stopped, s.Halted = slices.Concat(s.Touched, u.Services.Restart), u.Stopped, u.Halted
	if u.Step == converge.StepChange {
		s.Changing = time.Since(h.wallTime(u.Since))
	}
	s.Rebooted = u.Step != converge.StepChange && (u.Release != "" || s.Rebooted)
	return u.Of, s
}

// foreignStop returns an error while a service is down that someone else has stopped during an update.
// A reboot would start it.
func (h *Executor) foreignStop(ctx context.Context, j *converge.Journal) error {
	of, scope := h.scopeOf(j)
	scope.Rebooted = false
	downs, err := h.hands.Packages.Downs(ctx, of, scope)
	if stops := downs.Within(scope.Running); len(stops) > 0 {
		return errors.New(stopObservation(stops[0]).Text)
	}
	return err
}

// sortDowns finds out who has taken services down, and reports whether that changes the units that the checks ignore.
// A host that the action has left broken gets no excuse, and neither does an action that is no update or reboot.
func (h *Executor) sortDowns(ctx context.Context, now time.Duration, wrong []verdict.Observation) (changed bool) {
	j, u := &h.Journal.State, h.hands.updating
	_, acted := h.disrupted()
	if !acted || j.StillDown() && !j.Update.Active() || h.hands.Packages == nil || j.OrderedAction == nil {
		u.downs, u.stops, u.jobs = update.Downs{}, nil, nil
		return false
	}
	of, scope := h.scopeOf(j)
	if of.Tx == "" && !scope.Rebooted {
		u.downs, u.stops, u.jobs = update.Downs{}, nil, nil
		return false
	}
	if scope.Rebooted && j.OrderedAction.Boot == j.Boot { // a soft reboot has stopped every service in this boot
		scope.Running = now - h.hands.probing
	}
	scope.Lost = u.downs.Ignored()
	for _, e := range h.hands.damage.lost {
		if e.Kind == compare.Service {
			scope.Lost = append(scope.Lost, e.Unit)
		}
	}
	for _, o := range wrong {
		scope.Failing = append(scope.Failing, o.Unit)
	}
	downs, err := h.hands.Packages.Downs(ctx, of, scope)
	if err != nil {
		h.log.Warn("cannot find out who has stopped services", "err", err)
		return false
	}
	changed = !slices.Equal(downs.Ignored(), u.downs.Ignored())
	u.downs, u.stops, u.jobs, u.touched = downs, downs.Within(scope.Running), downs.Within(scope.Jobs()), scope.Touched
	return changed
}

// doubt is what the checks make of a failure while someone else has stopped a service.
type doubt int

const (
	noDoubt    doubt = iota // the failure counts
	awaitStart              // the service's return may end it
	unverified              // it has not returned, and the update stays without a verdict
)

// dependentsWait multiplies verify-within into the time for which a restarted service may wait for the stopped
// one that it depends on. No undo would bring it back, and nobody else starts it afterwards.
const dependentsWait = 6

// doubtOf decides whether failures count. Checks, and services that the change has left alone, may need the
// stopped service. Once the wait is over, an undo tests that, unless the checks are of the stopped service itself.
// A host with a drain waits longer, and never returns to rotation while its checks fail.
func (h *Executor) doubtOf(ctx context.Context, wrong []verdict.Observation, waited time.Duration) doubt {
	u, j := h.hands.updating, &h.Journal.State
	if len(wrong) == 0 || len(u.jobs) == 0 {
		return noDoubt
	}
	isCheck := func(o verdict.Observation) bool { return o.Code == verdict.HostCheck || o.Code == verdict.PolicyCheck }
	ofChange := func(o verdict.Observation) bool { return o.Unit == "" || slices.Contains(u.touched, o.Unit) }
	independent := func(o verdict.Observation) bool { return !u.downs.Lacks(o.Unit, u.jobs) }
	others, within := slices.DeleteFunc(slices.Clone(wrong), isCheck), h.hands.within
	if j.Update.Active() {
		within = j.Update.VerifyWithin(within)
	}
	switch {
	case len(others) > 0 && !slices.ContainsFunc(others, independent) && waited < dependentsWait*within:
		return awaitStart
	case len(u.stops) == 0, slices.ContainsFunc(others, ofChange):
		return noDoubt
	case waited < within:
		return awaitStart
	case len(others) > 0, !j.Update.Active():
		return noDoubt
	case h.Drains() && waited < dependentsWait*within:
		return awaitStart
	case wrong[0].Code != verdict.PolicyCheck, len(h.failingChecks(ctx, h.checksBeside(j, j.ActionChecks.Checks, u.stops))) > 0:
		return noDoubt
	case h.Drains():
		return awaitStart
	}
	return unverified
}

// checksBeside returns the checks that name neither a stopped service nor one of its ports. It may run beside Step.
func (h *Executor) checksBeside(j *converge.Journal, all wire.HealthChecks, stops []update.Stop) wire.HealthChecks {
	isStopped := func(name string) bool {
		return slices.ContainsFunc(stops, func(s update.Stop) bool { return s.Unit == name })
	}
	var before compare.Snapshot
	if c, _ := h.comparisonFor(j.OrderedAction); c != nil { // compareWith reports a damaged file
		before = c.Snapshot
	}
	return slices.DeleteFunc(slices.Clone(all), func(check wire.HealthCheck) bool {
		if check.Kind == wire.UnitCheck {
			return isStopped(check.Target)
		}
		return slices.ContainsFunc(before, func(e compare.Entry) bool {
			return e.Kind == compare.Listener && isStopped(e.Unit) && strings.HasPrefix(e.Name, "tcp:") && strings.HasSuffix(e.Name, ":"+check.Port())
		})
	})
}

// noteOutside keeps what others have done during an update for its report.
func (h *Executor) noteOutside(unverified []verdict.Observation) {
	u, j := h.hands.updating, &h.Journal.State
	if !j.Update.Active() {
		return
	}
	u.outside = nil
	for _, stop := range u.stops {
		t := outsideTrouble(j.Update.Nonce, stopObservation(stop))
		t.Holds, t.Unverified = true, !stop.Requested && slices.Contains(u.touched, stop.Unit)
		u.outside = append(u.outside, withUnverified(t, unverified))
	}
	for _, o := range h.hands.damage.unmounted {
		t := outsideTrouble(j.Update.Nonce, o)
		t.Holds = !slices.Contains(h.hands.damage.temporary, o.Unit)
		u.outside = append(u.outside, t)
	}
	h.showTroubles()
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
