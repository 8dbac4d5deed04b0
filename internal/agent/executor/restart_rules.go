package executor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/configtest"
	"github.com/afloat-project/afloat/internal/host/drain"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// hostRules returns the host's own restart rules.
func (h *Executor) hostRules() (restart.Rules, error) {
	if h.hands.RestartRules == nil {
		return restart.Rules{}, nil
	}
	return h.hands.RestartRules()
}

// Services describes the running services: see probe.Host.Services. It may run beside Step.
func (h *Executor) Services(ctx context.Context, since time.Time) ([]restart.Service, error) {
	rules, err := h.hostRules()
	if err != nil || h.hands.checks == nil {
		return nil, err
	}
	return h.hands.checks.Services(ctx, rules, since)
}

// Drains reports whether the administrator has set up a way for the host to leave rotation. It may run beside Step.
func (h *Executor) Drains() bool {
	rotation, configurable := h.hands.Rotation.(*drain.Rotation)
	if !configurable || h.hasHooks(drain.DrainHooks) {
		return true
	}
	c, _ := rotation.Config() // a broken file drains nothing
	return len(c.Servers) > 0 || c.HealthURL != nil || len(c.Units) > 0 || c.Provider != ""
}

// stoppedByDrain returns the units that a drain stops, and the return starts again.
func (h *Executor) stoppedByDrain(ctx context.Context) []string {
	rotation, configurable := h.hands.Rotation.(*drain.Rotation)
	if !configurable {
		return nil
	}
	c, _ := rotation.Config() // the drain reports a broken file
	if len(c.Units) == 0 {
		return nil
	}
	services, _ := h.Services(ctx, time.Now()) // without them, the named units are still tested
	return restart.WithDependents(services, c.Units...)
}

// withholdsReboot reports whether a reboot would stop an exempt service while clients use it.
func (h *Executor) withholdsReboot(rules restart.Rules, services []restart.Service) bool {
	return len(rules.Protected(services)) > 0 && !h.Drains()
}

// touchedBy returns the services that afloat or a package's script will restart for an update.
func touchedBy(o restart.Outcome, services []restart.Service, changed []string) []string {
	touched := slices.Clone(o.Restart)
	for _, s := range services {
		own := slices.ContainsFunc(s.Owners, func(name string) bool { return slices.Contains(changed, name) })
		if own && !slices.Contains(touched, s.Unit) && !strings.Contains(s.Unit, "/") {
			touched = append(touched, s.Unit)
		}
	}
	return touched
}

func unitsOf(services []restart.Service) (units []string) {
	for _, s := range services {
		if !strings.Contains(s.Unit, "/") { // not a user's
			units = append(units, s.Unit)
		}
	}
	return units
}

// configError is the error of services whose configuration fails its test.
type configError []configtest.Failure

func (e configError) Error() string {
	var parts []string
	for _, f := range e {
		parts = append(parts, "the configuration of "+f.Unit+" fails its test: "+f.Detail)
	}
	return strings.Join(parts, "; ")
}

// testConfigurations returns a configError unless some units would start with their files as they are now.
func (h *Executor) testConfigurations(ctx context.Context, units []string) error {
	if h.hands.checks == nil {
		return nil
	}
	units = slices.DeleteFunc(slices.Clone(units), func(name string) bool { return name == restart.Manager })
	failed, err := h.hands.checks.TestConfigurations(ctx, h.config, slices.Compact(slices.Sorted(slices.Values(units))))
	if len(failed) > 0 {
		return configError(failed)
	}
	return boot.ForNow(err)
}

// guardRestarts tests the configurations before a restart or a reboot that is ordered by itself, and takes
// the baseline. run is the result of the kind's own preparation.
func (h *Executor) guardRestarts(ctx context.Context, a converge.Action, j *converge.Journal, out bool, run string) error {
	u := j.Update
	if u.Active() && (u.Undo || u.Back) { // nothing may block the way back
		return nil
	}
	if u.Active() && a.Does.Boots() && h.hands.Packages != nil {
		if err := h.foreignStop(ctx, j); err != nil {
			return boot.ForNow(err)
		}
	}
	if a.Does.Boots() && out && !u.Active() { // the result from before the drain holds, unless packages have changed
		return h.prepareComparison(ctx, a.Nonce, j, out, nil)
	}
	services, err := h.Services(ctx, time.Now())
	if err != nil {
		return boot.ForNow(err)
	}
	var tested, touched []string
	switch {
	case a.Does.Boots():
		tested = unitsOf(services)
	case a.Does == wire.ActionRestart:
		touched = restart.WithDependents(services, a.Object)
	default:
		touched = restart.WithDependents(services, converge.UnitsOf(run)...)
	}
	tested = append(tested, touched...)
	if !out {
		tested = append(tested, h.stoppedByDrain(ctx)...)
	}
	if err := h.testConfigurations(ctx, tested); err != nil || j.Update.Active() {
		return err
	}
	return h.prepareComparison(ctx, a.Nonce, j, out, touched)
}

// refuseExempt returns an error if the host's own rules forbid the restart of a unit that an order names.
func (h *Executor) refuseExempt(ctx context.Context, units []string) error {
	rules, err := h.hostRules()
	if err != nil || len(rules.Never) == 0 {
		return boot.ForNow(err)
	}
	services, err := h.Services(ctx, time.Now())
	if err != nil {
		return boot.ForNow(err)
	}
	for _, name := range units {
		if exempt := restart.ExemptByHost(services, name); exempt != "" {
			return fmt.Errorf("that would restart %s, which the host's agent.yaml lists in restarts.never", exempt)
		}
	}
	return nil
}

// stopShare divides verify-within into the time for which restarts wait for a stop that is under way.
const stopShare = 4

// restartAfterUpdate carries out a StepRestart. A service whose configuration fails its test keeps
// running: that fails the trial, or during an undo leaves the service out.
func (h *Executor) restartAfterUpdate(ctx context.Context, j *converge.Journal) (x converge.Outdated, err error) {
	u := j.Update
	services, units := h.hands.Packages.Services, u.Units
	failed, misconfigured := errors.AsType[configError](h.testConfigurations(ctx, units)) // a test that cannot run has passed before the drain
	if misconfigured && !u.Undo {
		return x, fmt.Errorf("%s%w", converge.Unhealthy, failed)
	}
	for _, f := range failed {
		if state, err := services.Services(ctx, f.Unit); err == nil && len(state) == 1 && state[0].Runs() {
			x.Misconfigured = append(x.Misconfigured, f.Unit)
		}
	}
	// This comes last, so that a job has the least time to stop a service unnoticed.
	drained, _ := h.hands.Rotation.Halted() // if they are unknown, their dependents keep their old code
	running := time.Since(h.beganAt(j))
	if u.Retrying() { // the code that runs may be the bad one
		running = 0
	}
	spared, err := h.hands.Packages.Spare(ctx, units, slices.Concat(u.Stopped, drained), running)
	if err == nil && spared.Stopping != "" && time.Since(h.wallTime(u.Since)) < h.hands.within/stopShare {
		err = errors.New("unit " + spared.Stopping + " is being stopped")
	}
	if err != nil {
		return x, boot.ForNow(err)
	}
	x.Untouched, x.Deferred = spared.Stopped, spared.Dependents
	left := slices.Concat(x.Misconfigured, x.Untouched, x.Deferred)
	if units = slices.DeleteFunc(slices.Clone(units), func(name string) bool { return slices.Contains(left, name) }); len(units) == 0 {
		return x, nil
	}
	return x, services.Revive(ctx, units)
}

// forecast is the result of foresee for the order with a nonce.
type forecast struct {
	nonce    string
	touched  []string
	withheld bool
}

// foresee returns the running services, those that an update will restart, and whether it must do
// without a reboot. After the drain it repeats its earlier answer.
func (h *Executor) foresee(ctx context.Context, a converge.Action, p converge.PreparedUpdate, out bool) (running, touched []string, withheld bool, err error) {
	last, rules, then := &h.hands.updating.foreseen, a.Update.Rules, a.Update.Order.Then
	if out && last.nonce == a.Nonce {
		return nil, last.touched, last.withheld, nil
	}
	work := p.Undoes
	if !a.Update.Order.Undo {
		work = []converge.Work{{Of: converge.InstalledSet{Tx: p.Tx}}}
	}
	changed, err := h.hands.Packages.Names(work)
	if err != nil {
		return nil, nil, false, err
	}
	services, err := h.Services(ctx, time.Time{})
	if err != nil {
		return nil, nil, false, err
	}
	outcome := rules.Forecast(services, changed)
	if then == packages.ThenNothing {
		outcome = outcome.Withheld()
	}
	*last = forecast{a.Nonce, touchedBy(outcome, services, changed), then == packages.ThenRestartOrReboot && h.withholdsReboot(rules, services)}
	return unitsOf(services), last.touched, last.withheld, nil
}
