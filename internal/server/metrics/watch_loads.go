package metrics

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/afloat-project/afloat/internal/base/task"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
)

var errNoPrometheus = errors.New("the server has no Prometheus URL; restart it with --prometheus URL")

// dueLoads returns the load queries that are due, and drops the readings that no rollout or stored policy uses.
func dueLoads(s *state.State, v *inventory.Inventory, now time.Time) (due []policy.LoadQuery) {
	kept := plan.Loads{}
	keep := func(budgets []policy.Budget) {
		for i := range budgets {
			q := budgets[i].LoadQuery
			if _, seen := kept[q]; seen || !budgets[i].Measured() {
				continue
			}
			if now.Sub(v.Loads[q].At) >= budgetEvery {
				due = append(due, q)
			}
			kept[q] = v.Loads[q]
		}
	}
	for _, r := range s.Active() {
		keep(r.Policy.Budgets)
	}
	for _, l := range s.Limits() {
		keep(l.Budgets)
	}
	v.Loads = kept
	return due
}

// readLoad turns every failure into an unknown reading.
func (s *Watcher) readLoad(ctx context.Context, q policy.LoadQuery) plan.LoadReading {
	r := plan.LoadReading{At: s.clock.Now()}
	r.Unknown = s.failureOf(func() (err error) {
		if s.prometheus == nil {
			return errNoPrometheus
		}
		r.Groups, err = s.prometheus.ByGroup(ctx, q.Query, q.By, s.clock.Wall())
		return err
	})
	return r
}

// failureOf runs a measurement, and returns its error or panic as text, or "".
func (s *Watcher) failureOf(measure func() error) string {
	var err error
	panicked := task.Recover(s.log, func() { err = measure() })
	if err = errors.Join(panicked, err); err != nil {
		return state.Clip(err.Error(), state.MaxSaid)
	}
	return ""
}

// PreviewLoads measures the loads of a policy that has not started.
func (s *Watcher) PreviewLoads(ctx context.Context, p *policy.Policy) plan.Loads {
	var wg sync.WaitGroup
	var mu sync.Mutex
	loads := plan.Loads{}
	for _, q := range p.LoadQueries() {
		wg.Go(func() {
			reading := s.readLoad(ctx, q)
			mu.Lock()
			defer mu.Unlock()
			loads[q] = reading
		})
	}
	wg.Wait()
	return loads
}
