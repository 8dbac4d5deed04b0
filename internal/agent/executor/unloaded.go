package executor

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/update"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// unloadedBefore returns the updates that each service has not loaded, before the order with a nonce begins.
func (h *Executor) unloadedBefore(ctx context.Context, nonce string) map[string]restart.Unloaded {
	f := &h.hands.updating.foreseen
	services := f.services
	if f.nonce != nonce {
		services, _ = h.Services(ctx, time.Time{}) // without them, a failure has fewer suspects
	}
	all := map[string]restart.Unloaded{}
	for _, s := range services {
		if len(s.Unloaded.Packages) > 0 {
			all[s.Unit] = s.Unloaded
		}
	}
	return all
}

// hasLoaded returns the test for restart.Loaded, for a step that has changed some packages. An installation only guesses.
// A trial of a search knows of the services that this update has restarted, and an undo of those that started after the update.
func (h *Executor) hasLoaded(j *converge.Journal, changed []string) func(restart.Service) bool {
	var c *comparison
	if j.Desired.Packages.Undo {
		c, _ = h.comparisonFor(j.OrderedAction) // compareWith reports a damaged file
	}
	return func(s restart.Service) bool {
		if slices.Contains(j.Update.Services.Restart, s.Unit) {
			return true
		}
		if c == nil {
			return false
		}
		return slices.ContainsFunc(changed, func(name string) bool {
			return restart.LanguageOf(name) == s.Language && !slices.Contains(c.Unloaded[s.Unit].Packages, name)
		})
	}
}

// withUnloaded adds to a fault the updates that the last action has made a service load for the first time: those of
// the failed service, or of all restarted ones if a check has failed. It may run beside Step, given a copy of the journal.
func (h *Executor) withUnloaded(ctx context.Context, j *converge.Journal, f converge.Fault) converge.Fault {
	p := h.hands.Packages
	c, _ := h.comparisonFor(j.OrderedAction) // compareWith reports a damaged file
	if c == nil || p == nil {
		return f
	}
	of, scope := h.scopeOf(j)
	searches := j.Update.Active() && j.Update.TakesEarlier()
	for _, unit := range slices.Sorted(maps.Keys(c.Unloaded)) {
		restarted := slices.Contains(scope.Touched, unit)
		started := restarted || scope.Rebooted || f.Service == unit
		failed, behindCheck := f.Symptom.Unit == unit && started, restarted && f.Symptom.Code.OfCheck()
		if !failed && !behindCheck {
			continue
		}
		if !failed || !j.Update.Active() {
			f.Logged = append(f.Logged, p.ServiceFault(ctx, of, unit).Logged...)
		}
		var others []update.Unloaded
		for _, x := range p.Unloaded(ctx, j.Installed, of, c.Unloaded[unit]) {
			switch {
			case x.Earlier != nil && searches:
				f.Earlier = append(f.Earlier, *x.Earlier)
				if restarted { // no mapped file shows that an undone module needs a restart
					f.Stopped = append(f.Stopped, unit)
				}
			case !j.Update.Searches(x.Package):
				others = append(others, x)
			}
		}
		if f.Unloaded == "" && len(others) > 0 {
			f.Unloaded = describeUnloaded(unit, others, f.Logged)
		}
	}
	return f
}

// describeUnloaded names some updates, with the command for the one that the service's log points at, or for the first.
func describeUnloaded(unit string, all []update.Unloaded, logged []string) string {
	likeliest := all[max(0, slices.IndexFunc(all, func(x update.Unloaded) bool { return slices.Contains(logged, x.Package) }))]
	names := []string{likeliest.Package}
	for _, x := range all {
		if x.Package != likeliest.Package {
			names = append(names, x.Package)
		}
	}
	return fmt.Sprintf("%s had not loaded the earlier update of %s: try %q", unit, humanize.List(names, 2, len(names)), likeliest.Command)
}

// namingUnloaded returns the description of a failure after an action that has no search, such as a restart.
func (h *Executor) namingUnloaded(ctx context.Context, failure string, symptom verdict.Symptom) string {
	f := h.withUnloaded(ctx, &h.Journal.State, converge.Fault{Symptom: symptom})
	return converge.WithUnloaded(failure, f.Unloaded)
}

// blockEarlier stores the blocks of the earlier updates that a server's order has taken back. It does so when the host
// returns from that order, and not later, so that an unblock holds. A local run stores its own.
func (h *Executor) blockEarlier(j *converge.Journal) {
	returnsFromUpdate := j.Update != nil && j.OrderedAction != nil && j.OrderedAction.Nonce == j.Update.Nonce
	if !returnsFromUpdate || converge.IsLocal(j.Update.Nonce) {
		return
	}
	if err := update.AddBlocks(h.Journal.Dir, update.EarlierBlocks(j, time.Now())); err != nil {
		h.log.Warn("cannot block the earlier updates that were undone", "err", err)
	}
}
