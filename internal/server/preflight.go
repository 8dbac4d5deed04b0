package server

import (
	"context"

	"github.com/afloat-project/afloat/internal/server/view"
)

// Preflight returns the service that examines policies before they start.
func (s *Server) Preflight() view.Service {
	return view.Service{Shard: s.cfg.Shard, Log: s.log, Queries: &s.Queries, Meter: s.budgetMeter(),
		Read: s.read, Stopped: s.refuseIfStopped, AsRefusal: asRefusal, Copy: s.copyFleet}
}

func (s *Server) copyFleet(ctx context.Context, c *view.Copier) (consistent bool, err error) {
	hosts, err := ask(ctx, s, func(o *owner) (int, error) { return len(o.view.ByID), nil })
	if err != nil {
		return false, err
	}
	c.Reserve(hosts)
	now := s.clock.Now()
	if err := s.walk(ctx, func(o *owner, h *host) { c.Add(o.state, o.view.Host(h.reg.Host), h.offline(now)) }); err != nil {
		return false, err
	}
	return look(ctx, s, func(o *owner) (bool, error) { return c.Finish(o.state, o.view.Inventory, s.clock.Now()) })
}
