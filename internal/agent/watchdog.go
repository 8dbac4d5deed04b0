package agent

import (
	"context"
	"errors"

	"github.com/afloat-project/afloat/internal/agent/client"
	"github.com/afloat-project/afloat/internal/agent/guard"
	"github.com/afloat-project/afloat/internal/host/boot"
)

// newGuard returns the guard of the agent's own package, or nil on a host without systemd.
func (o Options) newGuard(outside boot.Runner, reached func(context.Context) bool) *guard.Guard {
	if o.Units == nil || outside == nil {
		return nil
	}
	system := guard.Systemd{State: o.State, Config: o.Config, Outside: outside}
	return &guard.Guard{State: o.State, System: system, Reached: reached, Limits: guard.DefaultLimits()}
}

// guardWithoutDaemon protects the agent's package in a command's run. The daemon has its guard already.
func (o Options) guardWithoutDaemon() {
	if o.Packages.Guard != nil || o.Outside == nil {
		return
	}
	if g := o.newGuard(boot.Here, nil); g != nil {
		g.Alone = &guard.Alone{Restore: o.Packages.Installer.Undo, Log: o.Log}
		o.Packages.Guard = g
	}
}

// RunWatchdog watches an update of the agent's package to its end. See package guard.
func RunWatchdog(ctx context.Context, o Options) error {
	g := o.newGuard(boot.Here, func(ctx context.Context) bool { return client.Reaches(ctx, o.State) })
	if g == nil || o.Packages == nil {
		return errors.New("the watchdog needs systemd, and apt or dnf")
	}
	err := guard.Watchdog{Guard: g, Restore: o.Packages.Installer.Undo, Stopped: NewLocal(o).Stopped, Log: o.Log}.Run(ctx)
	if ctx.Err() != nil {
		return nil
	}
	return err
}
