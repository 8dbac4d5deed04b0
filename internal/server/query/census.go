package query

import (
	"context"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/standing"
	"github.com/afloat-project/afloat/internal/server/view"
)

// Census is what the status and the metrics show of all hosts.
type Census struct {
	Fleet api.FleetSummary
	Needs *standing.Snapshot
	// OverdueDebts have no forecast.
	OverdueDebts []api.RebootDebt
	Rollouts     []explain.Status
	Shortfalls   []explain.Shortfall
}

// Census visits each host once. In a large fleet, fetching a host from memory costs more than judging it.
func (s *Service) Census(ctx context.Context) (c Census, err error) {
	now := s.clock.Now()
	c.Needs = s.newNeeds(s.edge.Enrolled())
	c.Fleet = view.Summary(func(add func(view.SummaryHost)) {
		err = s.loop.WithIndex(nil).WalkParts(ctx, func(f *loop.Fleet, ids []fleet.HostID) {
			c.Needs.BeginPart(f.State, f.Index, ids, s.clock.Now())
			for _, id := range ids {
				h := f.Hosts.Host(id)
				if h == nil || !h.Enrolled() { // revoked meanwhile
					continue
				}
				c.Needs.AddHost(f.State, f.Inventory, h.Status())
				summary := summaryOf(f, h, now)
				add(summary)
				if explain.DebtOverdue(f.State, f.Inventory, h.Status(), summary.Decided, now) {
					c.OverdueDebts = append(c.OverdueDebts, shownDebt(explain.DebtOf(f.State, f.Inventory, id), now))
				}
			}
		})
	})
	if err == nil {
		err = s.addProspects(ctx, c.Needs)
	}
	if err != nil {
		return c, err
	}
	if c.Rollouts, err = s.Rollouts(ctx); err != nil {
		return c, err
	}
	c.Shortfalls, err = s.Shortfalls(ctx, c.Rollouts...)
	return c, err
}
