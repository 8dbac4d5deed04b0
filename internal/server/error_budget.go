package server

import (
	"context"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/server/metrics"
)

func (s *Server) budgetMeter() metrics.BudgetMeter {
	inLoop := func(ctx context.Context, do func(*state.State, *inventory.Inventory)) error {
		return tell(ctx, s, func(o *owner) { do(o.state, o.view.Inventory) })
	}
	return metrics.BudgetMeter{Metrics: s.cfg.Metrics, Availability: s.Reports.Availability, Clock: s.clock, Log: s.log, InLoop: inLoop}
}
