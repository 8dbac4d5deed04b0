package query

import (
	"cmp"
	"context"
	"time"

	"github.com/afloat-project/afloat/internal/base/task"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/server/contact"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/scope"
	"github.com/afloat-project/afloat/internal/server/view"
)

// Each purpose of WithCopy has its own queue, so that no start waits for a plan.
const (
	ForStart = "start"
	ForPlan  = "plan"
	ForQuery = "query"
)

// InspectCopy is Inspect for a query that is costly in a large fleet. It runs on a copy, in the caller's goroutine.
func (s *Service) InspectCopy(ctx context.Context, query func(*state.State, *inventory.Inventory, time.Time)) error {
	return s.WithCopy(ctx, ForQuery, func(f view.Fleet) error { query(f.State, f.Inventory, f.Now); return nil })
}

// WithCopy runs do on a copy of the fleet, in the caller's goroutine.
func (s *Service) WithCopy(ctx context.Context, purpose string, do func(view.Fleet) error) error {
	done, err := s.throttle.Copy(ctx, purpose)
	if err != nil {
		return err
	}
	defer done()
	var c *view.Copier
	for consistent := false; !consistent; {
		c = &view.Copier{}
		if consistent, err = s.copyFleet(ctx, c); err != nil {
			return err
		}
	}
	f, err := c.Fleet()
	if err != nil {
		return err
	}
	panicked := task.Recover(s.log, func() { err = do(f) })
	return cmp.Or(panicked, err)
}

func (s *Service) copyFleet(ctx context.Context, c *view.Copier) (consistent bool, err error) {
	hosts, err := loop.Ask(ctx, s.loop, func(f *loop.Fleet) (int, error) { return len(f.Inventory.ByID), nil })
	if err != nil {
		return false, err
	}
	c.Reserve(hosts)
	now := s.clock.Now()
	if err := s.loop.Walk(scope.Lift(ctx), func(f *loop.Fleet, h *contact.Host) { c.Add(f.State, f.Inventory.Host(h.ID()), h.Offline(now)) }); err != nil {
		return false, err
	}
	return loop.Look(ctx, s.loop, func(f *loop.Fleet) (bool, error) { return c.Finish(f.State, f.Inventory, s.clock.Now()) })
}
