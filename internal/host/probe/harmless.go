package probe

import (
	"context"

	"github.com/afloat-project/afloat/internal/host/configtest"
	"github.com/afloat-project/afloat/internal/host/linktest"
)

// ExamineConfiguration returns the result of one unit's configuration test.
func (h *Host) ExamineConfiguration(ctx context.Context, config, unit string) configtest.Result {
	if h.Bare {
		return configtest.Result{}
	}
	return (&configtest.Tester{Root: h.Root, Dir: config, Ask: h.Ask, Run: h.Run, ReadOnly: h.ReadOnly}).Examine(ctx, unit)
}

// Unresolved returns the libraries and symbols that a program lacks.
func (h *Host) Unresolved(ctx context.Context, program string) ([]string, error) {
	if h.ReadOnly == nil {
		return nil, linktest.ErrNoResult
	}
	return linktest.Unresolved(ctx, h.ReadOnly, program)
}
