package apt

import (
	"context"
	"errors"
	"slices"

	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
)

// Install ends at the first step that fails.
func (m manager) Install(ctx context.Context, t pkgmgr.Transaction) error {
	steps, err := m.stepsOf(ctx, t, false)
	for i := 0; i < len(steps) && err == nil; i++ {
		err = m.install(ctx, steps[i])
	}
	return err
}

// Undo does all that is left at once after a step has failed, because the cause may be in a later one.
func (m manager) Undo(ctx context.Context, t pkgmgr.Transaction) error {
	steps, err := m.stepsOf(ctx, t, true)
	for i := 0; i < len(steps) && err == nil; i++ {
		err = m.undo(ctx, steps[i])
	}
	if err == nil || len(steps) < 2 || errors.Is(err, boot.ErrForNow) {
		return err
	}
	return m.undo(ctx, t)
}

func (m manager) stepsOf(ctx context.Context, t pkgmgr.Transaction, undo bool) ([]pkgmgr.Transaction, error) {
	if steps := t.Steps(undo, nil); len(steps) < 2 {
		return []pkgmgr.Transaction{t}, nil
	}
	host, err := m.idle(ctx)
	if err != nil {
		return nil, err
	}
	var interrupted []int
	unfinished := host.unfinished()
	for _, c := range t.Changes {
		if slices.Contains(unfinished, idOf(c.Package)) {
			interrupted = append(interrupted, c.Unit)
		}
	}
	return t.Steps(undo, interrupted), nil
}
