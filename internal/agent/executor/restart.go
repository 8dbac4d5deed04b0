package executor

import (
	"context"
	"errors"
	"slices"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/host/unit"
)

// Units restarts units of the host's service manager. *unit.Systemd is the real one.
type Units interface {
	// Find names the latest run of a unit, "" for none, and says why it cannot be restarted.
	// halted: afloat has stopped it.
	Find(ctx context.Context, name string, halted bool) (run string, err error)
	// Restart begins to restart a unit, and returns.
	Restart(ctx context.Context, name string) error
	// Back is nil once a unit is up for good, in another run than before. An error that
	// wraps unit.ErrGone is final.
	Back(ctx context.Context, name, before string) error
	// Up is Back for a service that may also have exited cleanly, because it starts on demand.
	Up(ctx context.Context, name string) error
}

func (h *Executor) hasUnits(context.Context) bool { return h.hands.Units != nil }

func (h *Executor) findUnit(ctx context.Context, a converge.Action, halted bool) (string, error) {
	if err := h.refuseExempt(ctx, []string{a.Object}); err != nil {
		return "", err
	}
	return h.hands.Units.Find(ctx, a.Object, halted)
}

// restart ends the run of a unit that the order was journalled with. If it has ended, the
// agent died before it could write that down, or the unit has by itself: either way it runs anew.
func (h *Executor) restart(ctx context.Context, a converge.Action) error {
	if h.hands.Units == nil {
		return errUnable
	}
	run, err := h.hands.Units.Find(ctx, a.Object, h.halted(a))
	if run != "" && run != a.Run {
		return nil
	}
	if err != nil {
		return err
	}
	if err := h.announce(ctx, a); err != nil {
		return err
	}
	return h.hands.Units.Restart(ctx, a.Object)
}

// halted says whether afloat has stopped a unit, to take the host out of rotation.
func (h *Executor) halted(a converge.Action) bool {
	names, err := h.hands.Rotation.Halted()
	return err == nil && slices.Contains(names, a.Object)
}

// unitBack passes once the restarted unit is up again.
func (h *Executor) unitBack(ctx context.Context, last converge.OrderedAction) (final bool, err error) {
	if h.hands.Units != nil {
		err = h.hands.Units.Back(ctx, last.Object, last.Run)
	}
	return errors.Is(err, unit.ErrGone), err
}
