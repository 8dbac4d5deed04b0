package executor

import (
	"context"
	"errors"
	"slices"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/host/unit"
	"github.com/afloat-project/afloat/internal/model/wire"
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
}

// restart ends the run of a unit that the order was journalled with. If it has ended, the
// agent died before it could write that down, or the unit has by itself: either way it runs anew.
func (h *Executor) restart(ctx context.Context, a converge.Action) error {
	if h.hands.Units == nil {
		return errors.New("this agent is not able to")
	}
	run, err := h.hands.Units.Find(ctx, a.Object, h.halted(a))
	if run != "" && run != a.Run {
		return nil
	}
	if err != nil {
		return err
	}
	if err := h.remember(ctx); err != nil {
		return err
	}
	h.hands.seen.probes, h.hands.probing = converge.Probes{}, 0
	h.log.Info("restarting", "unit", a.Object)
	return h.hands.Units.Restart(ctx, a.Object)
}

// halted says whether afloat has stopped a unit, to take the host out of rotation.
func (h *Executor) halted(a converge.Action) bool {
	if a.Does != wire.ActionRestart {
		return false
	}
	names, err := h.hands.Rotation.Halted()
	return err == nil && slices.Contains(names, a.Object)
}

// unitBack is nil if the last ordered action has restarted no unit, or one that came back.
// Until then the host stays out of rotation, whatever is ordered now.
func (h *Executor) unitBack(ctx context.Context) error {
	j := h.Journal.State
	last := j.OrderedAction
	if last == nil || last.Action != wire.ActionRestart || !last.Done || last.Nonce == j.LastSatisfied || h.hands.Units == nil {
		return nil
	}
	return h.hands.Units.Back(ctx, last.Object, last.Run)
}

// gone says that waiting does not help.
func gone(err error) bool { return errors.Is(err, unit.ErrGone) }
