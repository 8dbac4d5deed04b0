package executor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/disk"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/host/drain"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// NewRunner returns the executor of a local order. It needs no server, and leaves live patches and module blocks alone.
func NewRunner(o Options) *Executor {
	o.Modprobe, o.Modules, o.Vendors = nil, nil, nil
	h := New(o, &Daemon{Reached: func() bool { return true }, Blind: func() string { return "" }})
	h.runner = true
	return h
}

// Record journals the current boot if it is new, and then some records.
func (h *Executor) Record(ctx context.Context, records ...converge.Record) error {
	return h.Journal.Do(ctx, func(t *disk.Tx) error {
		o, now := h.Observe(t.State())
		if o.Problem != "" {
			return errors.New(o.Problem)
		}
		if o.Boot != t.State().Boot {
			if err := h.act(t, converge.Next(nil, t.State(), o, now)); err != nil {
				return err
			}
		}
		for _, r := range records {
			r.Boot, r.Uptime = o.Boot, now
			if err := t.Append(r); err != nil {
				return err
			}
		}
		return nil
	})
}

// standsBy reports whether another executor is carrying out a local order.
func (h *Executor) standsBy() bool { return !h.runner && h.Journal.State.LocalOrder != nil }

// forgetChecks drops the results that a local order outdates.
func (h *Executor) forgetChecks() {
	h.hands.seen.probes, h.hands.seen.ready, h.hands.probing = converge.Probes{}, converge.Ready{}, 0
	h.hands.updating.remembered.Store(nil)
}

// drainObstacle returns why the drain for a local order would not end, or nil. No server would call such
// a drain off. An undo goes ahead, because the fault that it repairs may be the cause.
func (h *Executor) drainObstacle(ctx context.Context, a converge.Action, out bool) error {
	rotation, checkable := h.hands.Rotation.(*drain.Rotation)
	undoes := a.Update != nil && a.Update.Order.Undo
	aboutToDrain := !out && a.Phase == wire.PhaseWaiting
	mustAsk := h.runner && aboutToDrain && !undoes
	if !mustAsk || !checkable {
		return nil
	}
	_, err := rotation.Check(ctx)
	return err
}

// RebootObstacle returns why the host should not reboot now, or nil.
func (h *Executor) RebootObstacle(ctx context.Context) error {
	if h.hands.Boots == nil {
		return errUnable
	}
	if err := h.hands.Boots.Able(); err != nil {
		return err
	}
	services, err := h.Services(ctx, time.Now())
	if err != nil {
		return err
	}
	if none := (restart.Rules{}); h.withholdsReboot(none, services) {
		return fmt.Errorf("a reboot would stop %s, which is exempt from restarts, and the host has no drain", none.Protected(services)[0])
	}
	return h.objections(ctx, wire.ActionReboot)
}

// AwaitHealthyBoot waits until a boot that afloat did not order has finished, and the host passes its
// checks. Such a boot has no baseline, so only the given services are expected to run.
func (h *Executor) AwaitHealthyBoot(ctx context.Context, checks wire.HealthChecks, services []string) error {
	for until := time.Now().Add(h.hands.within); ; {
		err := h.checkBoot(ctx, checks, services)
		if err == nil || time.Now().After(until) {
			return err
		}
		if err := wait.Sleep(ctx, h.hands.within/checkRetryShare); err != nil {
			return err
		}
	}
}

func (h *Executor) checkBoot(ctx context.Context, checks wire.HealthChecks, services []string) error {
	starting, err := h.hands.checks.Starting(ctx)
	if err != nil {
		return err
	}
	if starting != "" {
		return errors.New(stillStarting + starting)
	}
	state, err := h.hands.checks.State(ctx)
	if err != nil {
		return err
	}
	for _, name := range state.Failed {
		if slices.Contains(services, name) {
			return fmt.Errorf("unit %s has failed", name)
		}
	}
	return joined(append(h.hands.checks.Checks(ctx, h.config), h.failingChecks(ctx, checks)...))
}
