package executor

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/host/probe"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// preparedReboot holds results that spare a drained host from repeating work. A result that is
// missing or outdated, as after a restart of the agent, is computed again.
type preparedReboot struct {
	kernel checkedKernel // used only by the one running Prepare, like probes
	probes baselineFor   // taken in rotation
	state  atomic.Pointer[baselineFor]
	// comparison is that of the order which is being prepared, of any kind. Only the one running Prepare uses it.
	comparison *comparison
}

// checkedKernel is the result of Boots.Prepare for an order, and the packages that were installed then.
type checkedKernel struct{ nonce, release, packages string }

// baselineFor is the host's state before the order with a nonce.
type baselineFor struct {
	nonce string
	at    time.Duration // CLOCK_BOOTTIME
	state probe.State
}

// isRecent reports whether a baseline belongs to an order and is younger than limit.
func (h *Executor) isRecent(b *baselineFor, nonce string, limit time.Duration) bool {
	now, err := h.machine.Uptime()
	ofOrder := b != nil && b.nonce == nonce
	return ofOrder && err == nil && now-b.at < limit
}

func (h *Executor) prepareKernel(ctx context.Context, a converge.Action, _ bool) (release string, err error) {
	running, err := h.machine.Kernel()
	if err == nil {
		release, err = h.checkKernel(ctx, a, running)
	}
	return release, err
}

// checkKernel returns the release to boot. After the drain it asks the package manager again only if packages have changed.
func (h *Executor) checkKernel(ctx context.Context, a converge.Action, running kernel.ID) (release string, err error) {
	boots, checks, last := h.hands.Boots, h.hands.checks, &h.hands.prepared.kernel
	if checks == nil {
		return boots.Prepare(ctx, a.Object, running)
	}
	if last.nonce == a.Nonce && last.packages == checks.PackageStamp() && boots.Confirm(a.Object, last.release, running) == nil {
		return last.release, nil
	}
	*last = checkedKernel{}
	for range 2 { // the first may install the kernel
		packages := checks.PackageStamp()
		if release, err = boots.Prepare(ctx, a.Object, running); err != nil {
			return "", err
		}
		if packages == checks.PackageStamp() {
			*last = checkedKernel{a.Nonce, release, packages}
			break
		}
	}
	return release, nil
}

// lastChecks returns the objections to an action, which are those to the action like.
// For a reboot it takes the baseline meanwhile.
func (h *Executor) lastChecks(ctx context.Context, a converge.Action, like wire.Action, out bool) error {
	if err := h.drainObstacle(ctx, a, out); err != nil {
		return err
	}
	var baseline sync.WaitGroup
	defer baseline.Wait()
	switch {
	case h.hands.checks == nil || !a.Does.Boots():
	case out:
		baseline.Go(func() { h.takeDrainedBaseline(ctx, a.Nonce) })
	default:
		baseline.Go(func() { h.probeInRotation(ctx, a.Nonce) })
	}
	return h.objections(ctx, like)
}

// probeInRotation runs the built-in probes before the drain. They test the kernel, which a drain does
// not change. The results are kept only if all pass, so that they excuse no failure after the reboot.
func (h *Executor) probeInRotation(ctx context.Context, nonce string) {
	kept := &h.hands.prepared.probes
	now, err := h.machine.Uptime()
	if err != nil || probe.HasProbes(h.config) || h.isRecent(kept, nonce, baselineHolds) {
		return
	}
	results, err := h.hands.checks.Probe(ctx, h.config, true)
	if err == nil && !slices.ContainsFunc(results, func(r probe.Result) bool { return r.Failed != "" }) {
		*kept = baselineFor{nonce, now, probe.State{Probes: results}}
	}
}

// takeDrainedBaseline reads what a drain can change: units, mounts, routes and the administrator's probes.
// If that fails, reboot tries again and reports the error.
func (h *Executor) takeDrainedBaseline(ctx context.Context, nonce string) {
	p := h.hands.prepared
	p.state.Store(nil)
	probed := h.isRecent(&p.probes, nonce, baselineHolds) && !probe.HasProbes(h.config)
	state, err := h.state(ctx, !probed)
	if probed {
		state.Probes = p.probes.state.Probes
	}
	if now, clockErr := h.machine.Uptime(); err == nil && clockErr == nil {
		p.state.Store(&baselineFor{nonce, now, state})
	}
}

// rememberBeforeReboot stores the baseline of the last Prepare, or takes a new one.
func (h *Executor) rememberBeforeReboot(ctx context.Context, nonce string) error {
	if b := h.hands.prepared.state.Swap(nil); h.isRecent(b, nonce, readyHolds) {
		return h.storeBaseline(b.state)
	}
	return h.remember(ctx)
}

func (h *Executor) reboot(ctx context.Context, a converge.Action) error {
	if h.hands.Boots == nil {
		return errUnable
	}
	running, err := h.machine.Kernel()
	if err != nil {
		return err
	}
	release, otherwise := a.Object, a.Object
	if !a.Back {
		release, otherwise = cmp.Or(a.Run, a.Object), running.Release // an agent before this one may have begun it
	}
	if from := h.Journal.State.OrderedAction.From; a.Again && from != nil {
		otherwise = from.Release
	}
	if !a.Back && !a.Again && h.lastAttempt().Step != a.Nonce { // after a soft reboot, the baseline from before it counts
		if err := h.rememberBeforeReboot(ctx, a.Nonce); err != nil {
			return err
		}
	}
	return h.bootOnce(ctx, a, h.Journal.State.OrderedAction.Nonce, release, otherwise)
}
