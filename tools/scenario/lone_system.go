package main

import (
	"context"
	"errors"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/executor"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/sim"
)

// This file connects packages alone and update to a simulated machine.

var errNoReboots = errors.New("a simulated lone host does not reboot by itself")

// loneExecutor is the alone.Executor of a simulated host.
type loneExecutor struct {
	sim.Lone
	// sleep returns when the virtual time has passed, or sooner if something has happened.
	sleep func(time.Duration)
}

func (e loneExecutor) Sleep(ctx context.Context, d time.Duration) error {
	if d > 0 {
		e.sleep(d)
	}
	return ctx.Err()
}

func (e loneExecutor) Transaction(of converge.InstalledSet) (t pkgmgr.Transaction, _ error) {
	for unit, c := range e.Changes(of) {
		t.Changes = append(t.Changes, pkgmgr.Change{Package: c.Package, Old: c.Installed, Source: c.Name, Unit: unit})
		t.Units = append(t.Units, pkgmgr.Unit{})
	}
	return t, nil
}

func (loneExecutor) Services(context.Context, time.Time) ([]restart.Service, error) {
	return nil, errNoReboots
}

func (loneExecutor) AwaitHealthyBoot(context.Context, wire.HealthChecks, []string) error {
	return errNoReboots
}

// loneManager lists a simulated host's updates. The simulator installs them, so the other methods are never called.
type loneManager struct {
	pkgmgr.Manager
	machine sim.Lone
	faults  func() sim.PackageFaults
}

func (m loneManager) Refresh(context.Context) error {
	if !m.faults().StaleSince.IsZero() {
		return errors.New("apt-get update: the mirror is unreachable")
	}
	return nil
}

func (m loneManager) Pending(context.Context) (packages.List, error) { return m.machine.Pending(), nil }

func (loneManager) Prune(...pkgmgr.Transaction) error { return nil }

// loneChecks finds nothing that waits for a reboot. The simulator runs the health checks, so the other methods are never called.
type loneChecks struct{ otherChecks }

// otherChecks is an alias, because an embedded Checks would hide its own method of that name.
type otherChecks = executor.Checks

func (loneChecks) Pending(context.Context, string) (wire.Pending, error) { return wire.Pending{}, nil }
