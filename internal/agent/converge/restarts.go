package converge

import (
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func unionOfUnits(lists ...[]string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(lists...))))
}

func withoutUnits(units []string, lists ...[]string) []string {
	gone := slices.Concat(lists...)
	return slices.DeleteFunc(slices.Clone(units), func(name string) bool { return slices.Contains(gone, name) })
}

// restarted ends a StepRestart.
func (u Update) restarted(x Outdated) Update {
	done := withoutUnits(u.Units, x.Misconfigured, x.Untouched, x.Deferred, x.Unable)
	u.Services.Restart, u.Stopped = unionOfUnits(u.Services.Restart, done), withoutUnits(u.Stopped, done)
	u.ByOthers = withoutUnits(u.ByOthers, done)
	u.Services.Left = slices.DeleteFunc(slices.Clone(u.Services.Left), func(l restart.Left) bool { return slices.Contains(done, l.Unit) })
	u.Reloaded, u.Unable = x.Reloaded, unionOfUnits(withoutUnits(u.Unable, done), x.Unable)
	for _, name := range x.Deferred {
		u.Services.Left = append(slices.Clip(u.Services.Left), restart.Left{Unit: name, Code: reason.RestartNeedsStopped})
	}
	for _, name := range x.Unable {
		u.Services.Left = append(slices.Clip(u.Services.Left), restart.Left{Unit: name, Code: reason.ConfigTestFailed})
	}
	return u.sparingUnstartable(x.Misconfigured).to(StepVerify)
}

// measured takes over what a result of the health checks says about the restarts so far.
func (r Restarting) measured(status UpdateStatus) Restarting {
	r.ByOthers = unionOfUnits(r.ByOthers, status.ByOthers)
	r.Downtime = slices.DeleteFunc(slices.Clone(status.Downtime), func(o restart.Outage) bool { return slices.Contains(r.ByOthers, o.Unit) && !o.Lasts })
	return r
}

// Restarted returns the services that afloat or the scripts of its packages have restarted.
func (r Restarting) Restarted() []string { return withoutUnits(r.Services.Restart, r.ByOthers) }

// Restarts returns Report.Restarts.
func (j *Journal) Restarts() *wire.Restarts {
	a, u := j.OrderedAction, j.Update
	if a == nil || a.Nonce != j.Desired.Nonce || u.Active() {
		return nil
	}
	var o restart.Outcome
	switch {
	case u.isFor(a.Nonce):
		o = restart.Outcome{Restart: u.Restarted(), Left: u.Services.Left}
	case !a.Done:
	case a.Action == wire.ActionRestart:
		o.Restart = []string{a.Object}
	case a.Action == wire.ActionServices:
		o.Restart = UnitsOf(a.Run)
	}
	if len(o.Restart)+len(o.Left) == 0 {
		return nil
	}
	o.Restart, o.Left = o.Restart[:min(len(o.Restart), wire.MaxServices)], o.Left[:min(len(o.Left), wire.MaxServices)]
	return &wire.Restarts{Nonce: a.Nonce, Outcome: o}
}

// Seen returns Report.Seen.
func (j *Journal) Seen() *wire.Seen {
	u, a := j.Update, j.OrderedAction
	passed := u != nil && (u.Step == StepWatch || u.Step == StepDone)
	if !passed || a == nil || a.Nonce != u.Nonce {
		return nil
	}
	passedChecks := len(j.ActionChecks.Checks) > 0 && !u.Persisted
	return wire.SeenOf(u.Nonce, u.Seen, passedChecks)
}

// UnitsOf returns the units in the Run of a services action, which has the form "UNIT=RUN UNIT=RUN".
func UnitsOf(run string) (units []string) {
	for entry := range strings.FieldsSeq(run) {
		name, _, _ := strings.Cut(entry, "=")
		units = append(units, name)
	}
	return units
}
