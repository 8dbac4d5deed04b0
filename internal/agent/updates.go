package agent

import (
	"context"
	"reflect"
	"time"

	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// updates is what the agent knows of its host's updates, of its boot and of its kernel's modules. A new one is made
// for each look.
type updates struct {
	pending wire.Pending
	facts   wire.Facts
	boot    time.Duration // that the last boot took, 0 for not known
	modules wire.Modules
	ways    wire.BootWays
	at      time.Time // when the look began
}

const (
	// updatesAgain is when a host is looked at again for updates that wait for a boot.
	updatesAgain = 10 * time.Minute
	// bootingAgain is the same while the host still starts its services, and after it has
	// restarted one by order.
	bootingAgain = 30 * time.Second
)

// followUpdates keeps up with the host's updates until ctx ends. The tools that it asks may
// take seconds, so nothing waits for it.
func (a *Agent) followUpdates(ctx context.Context) {
	if a.o.Checks == nil {
		return
	}
	for ctx.Err() == nil {
		stamp := a.updateStamp()
		known, booting := a.lookAtUpdates(ctx)
		if ctx.Err() != nil {
			return
		}
		a.updates.Store(&known)
		again := updatesAgain
		if booting {
			again = bootingAgain
		}
		if !a.awaitUpdate(ctx, stamp, again) {
			continue
		}
		if wait.Sleep(ctx, bootingAgain) != nil { // the unit that was restarted is up by then
			return
		}
	}
}

func (a *Agent) updateStamp() string {
	if a.o.UpdateStamp == nil {
		return ""
	}
	return a.o.UpdateStamp()
}

// awaitUpdate returns true after an ordered action. It returns false after the limit, or once the
// stamp has changed and then stayed the same, which means that the package manager is done.
func (a *Agent) awaitUpdate(ctx context.Context, stamp string, limit time.Duration) bool {
	const every = 5 * time.Second
	for last := stamp; limit > 0 && ctx.Err() == nil; limit -= every {
		if wait.For(ctx, a.acted, wait.Aligned(every)) {
			return true
		}
		now := a.updateStamp()
		if now != stamp && now == last {
			break
		}
		last = now
	}
	return false
}

func (a *Agent) lookAtUpdates(ctx context.Context) (u updates, booting bool) {
	u.at = time.Now()
	running, err := a.o.Machine.Kernel()
	if err == nil {
		u.ways, _ = a.host.BootWays(ctx, running.Release)
		u.pending, err = a.o.Checks.Pending(ctx, running.Release)
	}
	if err != nil {
		a.o.Log.Debug("cannot list all pending updates", "err", err)
	}
	if a.o.Facts != nil {
		if u.facts, err = a.o.Facts(); err != nil {
			a.o.Log.Warn("cannot report the host's facts", "err", err)
		}
	}
	if u.boot, err = a.o.Checks.BootTook(ctx); err != nil {
		a.o.Log.Debug("cannot measure the duration of the last boot", "err", err)
	}
	u.modules = a.lookAtModules() // last, so that it is not older than that of refreshModules
	return u, err == nil && u.boot == 0
}

// refreshModules looks at the modules out of turn when blocks, or the use of what they could be
// about, have changed: no block is reported that is gone.
func (a *Agent) refreshModules(now *wire.Shield) {
	old := a.updates.Load()
	if old == nil || reflect.DeepEqual(now, a.shielded) {
		return
	}
	u := *old
	u.modules = a.lookAtModules()
	if a.updates.CompareAndSwap(old, &u) {
		a.shielded = now
	}
}

func (a *Agent) lookAtModules() wire.Modules {
	m, err := a.o.Checks.Modules()
	if err != nil {
		a.o.Log.Debug("cannot list all kernel modules", "err", err)
	}
	return m
}
