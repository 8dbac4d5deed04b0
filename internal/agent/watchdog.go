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
