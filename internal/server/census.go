package server

import (
	"context"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/catalog"
	"github.com/afloat-project/afloat/internal/server/view"
)

// Census is what the status and the metrics show of all hosts.
type Census struct {
	Fleet api.FleetSummary
	Needs *catalog.Snapshot
	// OverdueDebts have no forecast.
	OverdueDebts []api.RebootDebt
	Rollouts     []explain.Status
	Shortfalls   []explain.Shortfall
}

// Census visits each host once. In a large fleet, fetching a host from memory costs more than judging it.
func (s *Server) Census(ctx context.Context) (c Census, err error) {
	now := s.clock.Now()
	c.Needs = s.newNeeds()
	c.Fleet = view.Summary(func(add func(view.SummaryHost)) {
		err = s.walkParts(ctx, func(o *owner, ids []fleet.HostID) {
			c.Needs.BeginPart(o.state, o.view, ids, len(o.view.ByID), s.clock.Now())
			for _, id := range ids {
				h := o.hosts[id]
				if h == nil || !h.reg.Revoked.IsZero() { // revoked meanwhile
					continue
				}
				c.Needs.AddHost(o.state, o.view.Inventory, h.status)
				summary := o.summaryOf(h, now)
				add(summary)
				if explain.DebtOverdue(o.state, o.view.Inventory, h.status, summary.Decided, now) {
					c.OverdueDebts = append(c.OverdueDebts, shownDebt(explain.DebtOf(o.state, o.view.Inventory, id), now))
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
