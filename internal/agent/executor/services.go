package executor

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/unit"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// The services action restarts several units in one drain. It journals them as "UNIT=RUN UNIT=RUN",
// so that after a crash it restarts only those that are still in the same run.

// findServices returns the units that the order means, with their current runs.
func (h *Executor) findServices(ctx context.Context, a converge.Action, _ bool) (string, error) {
	names, err := h.orderedUnits(ctx, a)
	if err != nil {
		return "", err
	}
	halted, _ := h.hands.Rotation.Halted() // if unknown, Find refuses a stopped unit
	var runs []string
	for _, name := range names {
		run, err := h.findService(ctx, name, slices.Contains(halted, name))
		if err != nil {
			return "", err
		}
		runs = append(runs, name+"="+run)
	}
	return strings.Join(runs, " "), nil
}

func (h *Executor) orderedUnits(ctx context.Context, a converge.Action) ([]string, error) {
	if a.Object != wire.Needed {
		names := strings.Split(a.Object, ",")
		return names, h.refuseExempt(ctx, names)
	}
	if h.hands.checks == nil {
		return nil, errUnable
	}
	services, err := h.Services(ctx, time.Time{})
	if err != nil {
		return nil, boot.ForNow(err)
	}
	return h.restartable(ctx, a.Update.Rules, services)
}

// restartable returns the services that need a restart, except those that would not start again or would take such
// a service with them. The error is a configError if that leaves none.
func (h *Executor) restartable(ctx context.Context, rules restart.Rules, services []restart.Service) ([]string, error) {
	needed := rules.Needed(services).Restart
	err := h.testConfigurations(ctx, restart.WithDependents(services, needed...))
	failed, isConfigError := errors.AsType[configError](err)
	if !isConfigError {
		return needed, err
	}
	var misconfigured []converge.Misconfigured
	for _, f := range failed {
		misconfigured = append(misconfigured, converge.Misconfigured(f))
	}
	if rest := rules.Needed(exemptMisconfigured(services, misconfigured)).Restart; len(rest) > 0 {
		return rest, nil
	}
	return nil, err
}

// findService is Units.Find, also for systemd itself, which has no runs and may be renewed twice.
func (h *Executor) findService(ctx context.Context, name string, halted bool) (run string, err error) {
	if name == restart.Manager {
		return "", nil
	}
	return h.hands.Units.Find(ctx, name, halted)
}

func (h *Executor) restartServices(ctx context.Context, a converge.Action) error {
	if h.hands.Units == nil {
		return errUnable
	}
	var due []string
	entries := strings.Fields(a.Run)
	for _, entry := range entries {
		name, before, _ := strings.Cut(entry, "=")
		run, err := h.findService(ctx, name, true)
		if err != nil {
			return err
		}
		if run == "" || run == before {
			due = append(due, name)
		}
	}
	if len(due) == len(entries) { // otherwise the state from before the first restart is already kept
		if err := h.announce(ctx, a); err != nil {
			return err
		}
	}
	if a.Object == wire.Needed {
		inPlace := h.renewable(ctx, h.Journal.State.Desired.Restarts, due, nil, time.Time{})
		renewed, unable := h.renew(ctx, inPlace, time.Time{})
		due = without(due, slices.Concat(renewed, unable))
	}
	for _, name := range due {
		// A stale service that refuses manual restarts must not keep the others from theirs.
		if err := h.hands.Units.Restart(ctx, name); err != nil && (a.Object != wire.Needed || !unit.Refuses(err)) {
			return err
		}
	}
	return nil
}

// servicesBack passes once every restarted unit is up again.
func (h *Executor) servicesBack(ctx context.Context, last converge.OrderedAction) (final bool, err error) {
	if h.hands.Units == nil {
		return false, nil
	}
	for entry := range strings.FieldsSeq(last.Run) {
		name, before, _ := strings.Cut(entry, "=")
		if name == restart.Manager {
			continue
		}
		if last.Object == wire.Needed {
			err = h.hands.Units.Up(ctx, name)
		} else {
			err = h.hands.Units.Back(ctx, name, before)
		}
		if err != nil {
			return errors.Is(err, unit.ErrGone), err
		}
	}
	return false, nil
}
