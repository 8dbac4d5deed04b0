package executor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/disk"
	"github.com/afloat-project/afloat/internal/agent/evidence"
	"github.com/afloat-project/afloat/internal/agent/update"
	"github.com/afloat-project/afloat/internal/base/garbage"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/compare"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/signals"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// updating is the executor's state of a package update. Only the atomic fields are shared with goroutines.
type updating struct {
	step          *updateStep // running or not yet journalled
	retry         time.Time   // when a step that had to wait may start again
	leaving       time.Time   // since when a drain in the middle of an update is unfinished
	remembered    atomic.Pointer[time.Time]
	watch         updateWatch
	lost          atomic.Pointer[compare.Snapshot] // watchState.Lost
	brokenSignals atomic.Pointer[signals.Readings] // watchState.Failing
	starts        atomic.Pointer[startReadings]
	verification
	foreseen forecast // only the one running Prepare uses it
	tidied   string   // the nonce of the last update after which old kernels were removed
}

// verification is the state of the health checks after the last step.
type verification struct {
	round   update.Settling
	failing *update.Trouble // what they last found wrong with a service, if anything
	judged  evidence.Verification
	signals evidence.Signals
	revival revival
	downs   update.Downs
	// stops are the foreign stops since the action began, and touched the services that the action restarts.
	stops []update.Stop
	// jobs are those stops, and the ones from shortly before.
	jobs    []update.Stop
	touched []string
	outside []converge.Trouble
}

// updateStep runs beside the agent's loop, which keeps reporting and taking orders.
type updateStep struct {
	done     chan struct{}
	outdated converge.Outdated
	fault    converge.Fault
	err      error
}

const (
	// baselineHolds is how long the host's state from before an update is recent enough to compare with.
	baselineHolds = 5 * time.Minute
	// failedFor is how long a service must stay failed until waiting for it is pointless.
	failedFor = 5 * time.Second
	// hostTroubleShare divides verify-within into the time for which a step is repeated that the host keeps from working.
	hostTroubleShare = 10
)

var errUnhealthyBefore = errors.New("the host is unhealthy before the update")

// OfferPackages hands over the set that came with a verified order.
func (h *Executor) OfferPackages(d wire.Desired, set *packages.Set) error {
	installs := d.Action == wire.ActionPackages && !d.Packages.Undo
	if !installs || set == nil || h.hands.Packages == nil {
		return nil
	}
	fresh, err := h.hands.Packages.Offer(set, d.Packages)
	if fresh && h.hands.seen.ready.Passing {
		h.hands.seen.ready.Until = 0 // it may have waited for this
	}
	return err
}

// ExpectPackages starts the download of a set that may be ordered soon, unless the host only observes.
func (h *Executor) ExpectPackages(d wire.Desired, set *packages.Set) {
	if set == nil || h.hands.Packages == nil {
		return
	}
	if mayAct := converge.Mode(d, h.ceiling) == fleet.ModeAct && !h.Stopped(); mayAct {
		h.hands.Packages.Expect(set)
	}
}

// Stopped reports whether the stop file exists, or may.
func (h *Executor) Stopped() bool {
	stopped, err := h.stopped()
	return stopped || err != nil
}

// lookAtPackages reports whether updates are enabled, and keeps the state of the current one.
func (h *Executor) lookAtPackages(ctx context.Context) bool {
	p, u, j := h.hands.Packages, h.hands.updating, h.Journal.State
	if p == nil {
		return false
	}
	if h.hands.seen.out || !j.Update.Active() {
		u.leaving = time.Time{}
	}
	status := &h.hands.seen.update
	status.Patience, status.Undrainable = h.hands.within, !u.leaving.IsZero() && time.Since(u.leaving) > h.hands.within
	ordered := j.Desired.Action == wire.ActionPackages && !slices.Contains(j.Nonces, j.Desired.Nonce)
	aboutToBegin := ordered && (h.hands.preparing != nil || j.Turning == converge.TurningOut)
	p.Reserve(j.Update.Active() || aboutToBegin)
	p.Allow(h.Leeway(&j, j.Desired.Packages.Then))
	status.Listing = h.daemon != nil && awaitsList(p)
	h.watchUpdate(ctx)
	mayAct := p.Enabled && converge.Mode(j.Desired, h.ceiling) == fleet.ModeAct
	if mayAct && keptNewKernel(&j) && j.Update.Nonce != u.tidied {
		u.tidied = j.Update.Nonce
		// Until the new kernel runs, the running one may still be reverted to the one before it.
		if running, err := h.machine.Kernel(); err == nil && running.Release == j.Update.Of.Kernel {
			p.TidyKernels(j.Installed)
		}
	}
	return p.Enabled
}

// awaitsList reports whether the list of pending updates is outdated, or has not been tried yet.
func awaitsList(p *update.Updater) bool {
	if p.ListOutdated() {
		return true
	}
	pending := p.Pending()
	return pending.Digest == "" && pending.Error == ""
}

// keptNewKernel reports whether the last update has installed a kernel, and is past its soak.
func keptNewKernel(j *converge.Journal) bool {
	u := j.Update
	if u == nil || u.Undo || u.Of.Kernel == "" {
		return false
	}
	soakAbandoned := u.Step == converge.StepWatch && !j.Watching()
	return u.Step == converge.StepDone || soakAbandoned
}

// prepareUpdate does in rotation all that can be done there. It also returns the action whose objections apply.
func (h *Executor) prepareUpdate(ctx context.Context, a converge.Action, j *converge.Journal, out bool) (p converge.PreparedUpdate, like wire.Action, err error) {
	running, err := h.machine.Kernel()
	if err != nil {
		return p, like, err
	}
	order, reboots := a.Update.Order, false
	if order.Undo {
		p, err = h.hands.Packages.PrepareUndo(a.Update.Installed, order, j.Desired.DowngradeData)
		i := slices.IndexFunc(p.Undoes, func(w converge.Work) bool { return w.Kernel && w.Of.Kernel == running.Release })
		if reboots = i >= 0; reboots && !converge.MayReboot(order.Then) {
			return p, like, fmt.Errorf("the host runs kernel %s of that update; reboot it into %s first", running.Release, p.Undoes[i].Of.From)
		}
	} else {
		h.hands.Packages.Allow(h.Leeway(j, order.Then))
		p, err = h.hands.Packages.Prepare(ctx, a.Nonce, order, running.Release, a.Update.Installed)
		bootsNewKernel := converge.MayReboot(order.Then) && p.Kernel != ""
		reboots = order.Then == packages.ThenReboot || bootsNewKernel
	}
	if like = wire.ActionPackages; err != nil || p.Nothing {
		return p, like, err
	}
	f, err := h.foresee(ctx, a, p, out)
	if err != nil && !order.Undo {
		return p, like, boot.ForNow(err)
	}
	if !order.Undo {
		optional := order.Then == packages.ThenRestartOrReboot
		reboots = reboots && (!optional || !h.withholdsReboot(a.Update.Rules, f.services))
		if !out {
			err = h.findMisconfigured(ctx, f, order.Then, reboots)
		}
		if err == nil {
			p, err = h.arrange(ctx, a, f, running.Release)
		}
		if err != nil {
			return p, like, err
		}
		reboots, p.Services = reboots && len(f.misconfigured) == 0, exemptMisconfigured(f.services, f.misconfigured)
	}
	if reboots {
		if like, err = wire.ActionReboot, errUnable; h.hands.Boots != nil {
			err = h.hands.Boots.Able()
		}
		if err != nil {
			return p, like, fmt.Errorf("it needs a reboot: %w", err)
		}
	}
	var compared error
	var comparing sync.WaitGroup
	comparing.Go(func() { compared = h.prepareComparison(ctx, a.Nonce, j, out, f.touched) })
	err = h.takeBaseline(ctx, !order.Undo && !out, out)
	if comparing.Wait(); !order.Undo { // an undo does without
		err = cmp.Or(err, compared)
	}
	return p, like, boot.ForNow(err)
}

// faultCode returns the code of an error of a preparation, or "".
func faultCode(err error) reason.Code {
	if refusal, ok := errors.AsType[*pkgmgr.Refusal](err); ok {
		return refusal.Code
	}
	if _, ok := errors.AsType[configError](err); ok {
		return reason.ConfigTestFailed
	}
	if errors.Is(err, errUnhealthyBefore) {
		return reason.UnhealthyBefore
	}
	return ""
}

// takeBaseline stores the state that the health checks compare with. The administrator's checks have no
// baseline: one that fails already would be blamed on the update, and keep the host out of rotation.
func (h *Executor) takeBaseline(ctx context.Context, mustBeHealthy, out bool) error {
	last := &h.hands.updating.remembered
	switch recent := last.Load() != nil && time.Since(*last.Load()) < baselineHolds; {
	case h.hands.checks == nil, recent && !out:
		return nil
	case recent:
		return h.keepStable(ctx)
	}
	if mustBeHealthy {
		if err := joined(h.hands.checks.Checks(ctx, h.config)); err != nil {
			return fmt.Errorf("%w: %w", errUnhealthyBefore, err)
		}
	}
	err := h.remember(ctx)
	if err == nil {
		last.Store(new(time.Now()))
	}
	return err
}

// stepUpdate starts a step of an update, or journals its result. It returns within a moment, and is asked for again.
func (h *Executor) stepUpdate(ctx context.Context, a converge.Action) error {
	u, seen := h.hands.updating, &h.hands.seen
	if u.step == nil {
		if time.Now().Before(u.retry) {
			return nil
		}
		step, j := &updateStep{done: make(chan struct{})}, h.Journal.State
		u.step, seen.update.Busy, seen.probes, h.hands.probing = step, true, converge.Probes{}, 0
		u.verification = verification{}
		u.remembered.Store(nil)
		h.log.Info("starting a step of a package update", "step", a.Update.Step, "undo", slices.ContainsFunc(a.Update.Work(), func(w converge.Work) bool { return w.Undo }), "set", a.Update.Of.Set, "units", a.Update.Units)
		// Rest does not wait for the step: the agent's own package restarts the agent from inside dpkg.
		go func() {
			defer close(step.done)
			if step.outdated, step.err = h.runStep(ctx, a, &j); step.err != nil {
				step.fault, step.err = h.stepFault(ctx, &j, &step.outdated, step.err)
			}
		}()
	}
	select {
	case <-u.step.done:
	case <-time.After(min(2*time.Second, h.hands.within)):
		return nil
	case <-ctx.Done():
		return nil
	}
	if u.step.err != nil && (wait.Sleep(ctx, actAgain/2) != nil || h.machine.Going(ctx) != "") {
		u.step, seen.update.Busy = nil, false
		return nil // the step failed because the agent or the host is stopping, so the next agent repeats it
	}
	if seen.update.Waiting = ""; errors.Is(u.step.err, boot.ErrForNow) {
		seen.update.Waiting, u.retry = u.step.err.Error(), time.Now().Add(min(5*time.Second, h.hands.within))
	} else if err := h.Journal.Do(ctx, func(t *disk.Tx) error {
		o, now := h.Observe(t.State())
		o.Update.Fault = u.step.fault
		r := converge.Stepped(a, o, u.step.outdated, u.step.err)
		r.Uptime = now
		return t.Append(r)
	}); err != nil {
		seen.update.Waiting = err.Error()
		return err
	}
	err := u.step.err
	u.step, seen.update.Busy = nil, false
	return err
}

func (h *Executor) runStep(ctx context.Context, a converge.Action, j *converge.Journal) (x converge.Outdated, err error) {
	defer garbage.Allow()()
	p, u := h.hands.Packages, a.Update.Update
	running, err := h.machine.Kernel()
	if err != nil {
		return x, err
	}
	fallback := u.Fallback(running.Release)
	switch {
	case p == nil, u.Step == converge.StepRestart && p.Services == nil, u.Step == converge.StepBooting && h.hands.Boots == nil:
		return x, errUnable
	case u.Step == converge.StepRestart:
		return h.restartAfterUpdate(ctx, j)
	case u.Step == converge.StepBooting:
		return x, h.bootOnce(ctx, a, u.Nonce, u.Release, fallback)
	}
	for _, w := range u.Work() {
		err := h.change(ctx, w, fallback)
		// A hook or a lock may fail only once. A search would cost more than a few tries, and an undo has no other way.
		patient := (w.Undo || !u.Retrying()) && time.Since(h.wallTime(j.Update.Since)) < h.hands.within/hostTroubleShare
		if _, refused := errors.AsType[*pkgmgr.Refusal](err); pkgmgr.IsOfHost(err) && !refused && patient {
			err = fmt.Errorf("%w: %s", boot.ErrForNow, humanize.FirstLine(err.Error()))
		}
		if err != nil {
			return x, err
		}
	}
	hookErr := h.runInstalledHooks(ctx, j)
	if x, err = h.outdated(ctx, j, running.Release); err != nil {
		return x, err
	}
	if hookErr != nil {
		return x, hookErr
	}
	err = h.checkNextStart(ctx, j, &x)
	return x, err
}

// stepFault returns the evidence about a step that failed, and the error to report.
// It adds the services that the step has stopped to x.
func (h *Executor) stepFault(ctx context.Context, j *converge.Journal, x *converge.Outdated, err error) (converge.Fault, error) {
	p, u := h.hands.Packages, j.Update
	if failed, ok := errors.AsType[*converge.StartError](err); ok {
		return h.startFault(ctx, j, failed.Failing), err
	}
	if failed, ok := errors.AsType[configError](err); ok {
		return h.startFault(ctx, j, failed.readings()), err
	}
	_, ofHook := errors.AsType[*converge.HookError](err)
	ofPackageManager := p != nil && u.Step == converge.StepChange && !ofHook
	if !ofPackageManager || errors.Is(err, boot.ErrForNow) {
		return converge.Fault{}, err
	}
	f, err := p.ChangeFault(u.Of, err)
	downs, _ := h.noteDowns(ctx, j, x) // the next step looks again
	// A package's script fails if its service does not start. Another service may have failed for any reason.
	_, scope := h.scopeOf(j)
	i := slices.IndexFunc(downs.Failed, func(t *update.Trouble) bool { return slices.Contains(scope.Touched, t.Service) })
	newScriptFailed := !u.Undo && u.Cuts == 0 && f.Symptom.Code == verdict.ScriptFailed
	if !newScriptFailed || i < 0 {
		return f, err
	}
	down := downs.Failed[i]
	broken := p.ServiceFault(ctx, u.Of, down.Service)
	broken.Code, broken.Output, broken.Owners = reason.PackageUnhealthy, f.Output, append(broken.Owners, f.Owners...)
	broken.Symptom, broken.Scripts, broken.Restored = down.Observation().Symptom, f.Scripts, f.Restored
	broken.Tests, broken.Taken = h.failedTests(ctx, j, broken.Symptom, true), h.takenPort(j, broken.Symptom)
	broken.Disturbed = len(downs.Within(scope.Running)) > 0 || broken.Taken != ""
	return h.withUnloaded(ctx, j, broken), fmt.Errorf("%s%w: %w", converge.Unhealthy, down, err)
}

// noteDowns adds to x what has gone down through the update, at the end of a step of the package manager.
func (h *Executor) noteDowns(ctx context.Context, j *converge.Journal, x *converge.Outdated) (update.Downs, error) {
	of, scope := h.scopeOf(j)
	downs, err := h.hands.Packages.Downs(ctx, of, scope)
	x.Down, x.Stopped = downs.KnockedOver(), slices.Concat(downs.Followed, downs.Halted)
	installs := slices.ContainsFunc(j.Update.Work(), func(w converge.Work) bool { return !w.Undo })
	if installs && j.Update.Cuts == 0 {
		x.Halted = downs.Halted
	}
	return downs, err
}

// outdated finds what a change of packages has left to restart.
func (h *Executor) outdated(ctx context.Context, j *converge.Journal, running string) (x converge.Outdated, err error) {
	u := j.Update
	if _, err := h.noteDowns(ctx, j, &x); err != nil {
		return x, fmt.Errorf("%w: %w", boot.ErrForNow, err)
	}
	if h.hands.checks == nil || !u.LastWork() {
		return x, nil
	}
	work := u.Undoes
	if len(work) == 0 {
		work = []converge.Work{{Of: u.Of}} // an earlier trial may have had any of it
	}
	changed, err := h.hands.Packages.Names(work)
	services, surveyErr := h.Services(ctx, h.beganAt(j))
	if err = cmp.Or(err, surveyErr); err != nil { // no reason to undo the update, but only a reboot is then known to be enough
		h.log.Warn("cannot find the services that need a restart", "err", err)
		x.Reboot, x.NoReboot = true, !h.Drains()
		return x, nil
	}
	var misconfigured []converge.Misconfigured
	if j.Plan != nil && j.Plan.Nonce == u.Nonce {
		misconfigured = j.Plan.Misconfigured
	}
	services = restart.Loaded(services, h.hasLoaded(j, changed))
	outcome := u.Rules.AfterUpdate(exemptMisconfigured(services, misconfigured), changed)
	if u.Then == packages.ThenNothing {
		outcome = outcome.Withheld()
	}
	x.Restart, x.Left, x.NoReboot = outcome.Restart, outcome.Left, len(misconfigured) > 0 || h.withholdsReboot(u.Rules, services)
	x.Spared = u.Rules.Protected(services)
	x.Reboot = slices.ContainsFunc(x.Left, func(l restart.Left) bool { return l.Code == reason.RestartByReboot })
	x.Reboot = x.Reboot || h.hands.Packages.HarmNeedsReboot(u.Of.Nonce)
	if !x.Reboot && !x.NoReboot && converge.MayReboot(u.Then) {
		pending, _ := h.hands.checks.Pending(ctx, running) // one failing tool must not undo the update
		pending.Kernel = ""
		x.Reboot = pending.NeedsReboot()
	}
	return x, nil
}

// beganAt returns when the last action began, or the time of the boot if it began in an earlier one.
func (h *Executor) beganAt(j *converge.Journal) time.Time {
	if j.OrderedAction.Boot != j.Boot {
		return h.wallTime(0)
	}
	return h.wallTime(j.OrderedAction.Began)
}

// wallTime converts a CLOCK_BOOTTIME of this boot.
func (h *Executor) wallTime(at time.Duration) time.Time {
	now, err := h.machine.Uptime()
	if err != nil {
		now = at
	}
	return time.Now().Add(at - now)
}

// verifyUpdate passes once the restarted services stay up, and the update has taken no other down.
func (h *Executor) verifyUpdate(ctx context.Context, action converge.OrderedAction) (final bool, err error) {
	j, p, u := &h.Journal.State, h.hands.Packages, h.hands.updating
	if j.Update == nil || p == nil {
		return false, nil
	}
	_ = h.hands.Rotation.Serve(ctx) // starts what the drain stopped; unfit reports its errors
	if u.round.Ignored = u.downs.Ignored(); u.round.Touched == nil {
		_, scope := h.scopeOf(j)
		u.round.Touched = append([]string{}, scope.Touched...)
	}
	u.round.Reloaded = j.Update.Reloaded
	// The clock is read last. After a stall, an earlier reading would make a restart look older than the update.
	now, err := h.machine.Uptime()
	if err != nil {
		return false, err
	}
	updating, checking := now-action.Began, now-h.hands.probing
	if action.Boot != j.Boot {
		updating = math.MaxInt64 // the boot has started every service
	}
	err = p.Settled(ctx, j.Update.Of, &u.round, updating, checking)
	h.hands.seen.update.Restarts, h.hands.seen.update.Renewed, u.failing = u.round.Restarts, u.round.Renewed, nil
	if t, ok := errors.AsType[*update.Trouble](err); ok {
		u.failing, final = t, t.Final && checking > min(failedFor, h.hands.within/10)
	}
	return final, err
}

// probeFault returns the evidence about health checks that an update has failed.
func (h *Executor) probeFault(ctx context.Context, r evidence.Result) (f converge.Fault) {
	p, u, of := h.hands.Packages, h.hands.updating, h.Journal.State.Update.Of
	switch d := h.hands.damage; {
	case p == nil:
	case u.failing != nil:
		f = p.ServiceFault(ctx, of, u.failing.Service)
	case r.Symptom.Code.OfSignal():
		f = h.signalFault(ctx, of, r.Symptom, u.signals.Last)
	case d.lasting || len(d.lost)+len(d.crashed) > 0:
		f = h.faultOf(ctx, of, d)
	case len(u.round.Restarts) == 1: // the administrator's checks probably test that service
		for name := range u.round.Restarts {
			f = p.ServiceFault(ctx, of, name)
			f.Service = "" // it runs, and need not be safe to restart
		}
	}
	f.Symptom, f.After, f.Disturbed, f.KnockedOver = r.Symptom, r.After, r.Disturbed, u.downs.KnockedOver()
	f.KnockedOver = append(f.KnockedOver, u.downs.RefusedSockets(f.Stopped)...)
	if p != nil {
		f.Unrelated, f.Taken = h.unrelatedTo(ctx, of, r.Symptom), h.takenPort(&h.Journal.State, r.Symptom)
		f.Tests = h.failedTests(ctx, &h.Journal.State, r.Symptom, f.Service != "")
	}
	if r.Symptom.Code == verdict.NetworkLost && p != nil {
		for _, name := range slices.Sorted(maps.Keys(u.round.Restarts)) {
			if service := p.ServiceFault(ctx, of, name); !slices.ContainsFunc(service.Libraries, packages.DataStoreProgram) {
				f.Owners = append(f.Owners, service.Owners...)
			}
		}
	}
	return h.withUnloaded(ctx, &h.Journal.State, f)
}
