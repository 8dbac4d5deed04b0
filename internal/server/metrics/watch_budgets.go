package metrics

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/afloat-project/afloat/internal/base/task"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/server/contact"
	"github.com/afloat-project/afloat/internal/server/loop"
)

const (
	// budgetPoll is how soon a new rollout is noticed, and budgetEvery how often each is measured.
	budgetPoll       = time.Second
	budgetEvery      = 10 * time.Second
	maxBudgetQueries = 8
)

// budgetSource identifies a measurement that rollouts share.
type budgetSource struct {
	budget   policy.ErrorBudget
	selector string
}

// budgetJob is a policy to measure, with the rollouts that get the reading.
type budgetJob struct {
	policy   *policy.Policy
	rollouts []string
}

// measureErrorBudgets keeps the inventory's readings current until ctx ends.
func (s *Watcher) measureErrorBudgets(ctx context.Context) {
	for s.MeasureErrorBudgets(ctx) == nil && task.Sleep(ctx, budgetPoll) {
	}
}

// MeasureErrorBudgets renews the readings of error budgets and loads that are due. It fails only if ctx or the server ends.
func (s *Watcher) MeasureErrorBudgets(ctx context.Context) error {
	var jobs map[budgetSource]*budgetJob
	var loads []policy.LoadQuery
	if err := s.loop.Edit(ctx, func(f *loop.Editor) {
		jobs, loads = dueBudgets(f.State, f.Inventory, s.clock.Now()), dueLoads(f.State, f.Inventory, s.clock.Now())
	}); err != nil {
		return err
	}
	var wg sync.WaitGroup
	slots := make(chan struct{}, maxBudgetQueries)
	for _, q := range loads {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			reading := s.readLoad(ctx, q)
			_ = s.loop.Edit(ctx, func(f *loop.Editor) { f.Inventory.Loads[q] = reading }) // without it the last reading expires, which blocks
		})
	}
	for _, j := range jobs {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			reading := s.readBudget(ctx, j.policy)
			_ = s.loop.Edit(ctx, func(f *loop.Editor) { // without it the last reading expires, which blocks
				for _, id := range j.rollouts {
					f.Inventory.ErrorBudgets[id] = reading
				}
			})
		})
	}
	wg.Wait()
	return nil
}

// dueBudgets returns the measurements that are due, and drops the readings of rollouts that are over.
func dueBudgets(s *state.State, v *inventory.Inventory, now time.Time) map[budgetSource]*budgetJob {
	jobs, kept := map[budgetSource]*budgetJob{}, map[string]gate.Reading{}
	for _, r := range s.Active() {
		if !r.Policy.HasErrorBudget() {
			continue
		}
		if kept[r.ID] = v.ErrorBudgets[r.ID]; now.Sub(kept[r.ID].At) < budgetEvery {
			continue
		}
		key := budgetSource{r.Policy.ErrorBudget, r.Policy.Select.String()}
		if jobs[key] == nil {
			jobs[key] = &budgetJob{policy: r.Policy}
		}
		jobs[key].rollouts = append(jobs[key].rollouts, r.ID)
	}
	v.ErrorBudgets = kept
	return jobs
}

// PreviewBudget measures the budget of a policy that has not started. It returns nil if none applies.
func (s *Watcher) PreviewBudget(ctx context.Context, p *policy.Policy) *gate.Status {
	if !p.HasErrorBudget() {
		return nil
	}
	status := gate.JudgeBudget(p.ErrorBudget, s.readBudget(ctx, p), s.clock.Now())
	status.Waiting = status.Code != ""
	return &status
}

// readBudget turns every failure, also a panic over an outside service's response, into an unknown reading.
func (s *Watcher) readBudget(ctx context.Context, p *policy.Policy) gate.Reading {
	r := gate.Reading{At: s.clock.Now()}
	r.Unknown = s.failureOf(func() (err error) {
		r.Remaining, err = s.remainingBudget(ctx, p)
		return err
	})
	return r
}

func (s *Watcher) remainingBudget(ctx context.Context, p *policy.Policy) (float64, error) {
	b := p.ErrorBudget
	if b.Query != "" && s.prometheus == nil {
		return 0, errNoPrometheus
	}
	if b.Query != "" {
		return s.prometheus.Lowest(ctx, b.Query, s.clock.Wall())
	}
	a, _, err := s.reports.Availability(ctx, p.Select, b.Window)
	if err != nil {
		return 0, err
	}
	if a.ObservedSeconds == 0 {
		return 0, errors.New("no availability has been recorded for the selected hosts yet")
	}
	var hosts int
	err = s.loop.WalkForGate(ctx, func(_ *loop.Fleet, h *contact.Host) {
		if h.Enrolled() && p.Select.Matches(h.Status().Labels) {
			hosts++
		}
	})
	if err != nil {
		return 0, err
	}
	return gate.Remaining(b, hosts, float64(a.ObservedSeconds), float64(a.AfloatSeconds+a.OtherSeconds)), nil
}
