package metrics

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/clock"
	"github.com/afloat-project/afloat/internal/base/task"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// BudgetMeter connects the sources of error budgets to a server.
type BudgetMeter struct {
	// Metrics is nil if the server has no Prometheus URL.
	Metrics *Store
	// Availability returns the server's own record of the selected hosts, up to now.
	Availability func(context.Context, fleet.Selector, time.Duration) (inRotation, service api.Availability, err error)
	Clock        *clock.Clock
	Log          *slog.Logger
	// InLoop runs a function in the event loop. After an error, the function may still be running.
	InLoop func(context.Context, func(*state.State, *inventory.Inventory)) error
}

const (
	// pollEvery is how soon a new rollout is noticed, and measureEvery how often each is measured.
	pollEvery    = time.Second
	measureEvery = 10 * time.Second
	maxParallel  = 8
)

// source identifies a measurement that rollouts share.
type source struct {
	budget   policy.ErrorBudget
	selector string
}

// job is a policy to measure, with the rollouts that get the reading.
type job struct {
	policy   *policy.Policy
	rollouts []string
	reading  gate.Reading
}

// Run keeps the inventory's readings current until ctx ends.
func (m BudgetMeter) Run(ctx context.Context) {
	for m.Measure(ctx) == nil && task.Sleep(ctx, pollEvery) {
	}
}

// Measure renews the readings that are due. It fails only if ctx or the server ends.
func (m BudgetMeter) Measure(ctx context.Context) error {
	var jobs map[source]*job
	if err := m.InLoop(ctx, func(s *state.State, v *inventory.Inventory) { jobs = due(s, v, m.Clock.Now()) }); err != nil {
		return err
	}
	var wg sync.WaitGroup
	slots := make(chan struct{}, maxParallel)
	for _, j := range jobs {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			j.reading = m.measure(ctx, j.policy)
			_ = m.InLoop(ctx, j.publish) // without it the last reading expires, which blocks
		})
	}
	wg.Wait()
	return nil
}

func (j *job) publish(_ *state.State, v *inventory.Inventory) {
	for _, id := range j.rollouts {
		v.ErrorBudgets[id] = j.reading
	}
}

// due returns the measurements that are due, and drops the readings of rollouts that are over.
func due(s *state.State, v *inventory.Inventory, now time.Time) map[source]*job {
	jobs, kept := map[source]*job{}, map[string]gate.Reading{}
	for _, r := range s.Active() {
		if !r.Policy.HasErrorBudget() {
			continue
		}
		if kept[r.ID] = v.ErrorBudgets[r.ID]; now.Sub(kept[r.ID].At) < measureEvery {
			continue
		}
		key := source{r.Policy.ErrorBudget, r.Policy.Select.String()}
		if jobs[key] == nil {
			jobs[key] = &job{policy: r.Policy}
		}
		jobs[key].rollouts = append(jobs[key].rollouts, r.ID)
	}
	v.ErrorBudgets = kept
	return jobs
}

// Preview measures the budget of a policy that has not started. It returns nil if none applies.
func (m BudgetMeter) Preview(ctx context.Context, p *policy.Policy) *gate.Status {
	if !p.HasErrorBudget() {
		return nil
	}
	s := gate.JudgeBudget(p.ErrorBudget, m.measure(ctx, p), m.Clock.Now())
	s.Waiting = s.Code != ""
	return &s
}

// measure turns every failure, also a panic over an outside service's response, into an unknown reading.
func (m BudgetMeter) measure(ctx context.Context, p *policy.Policy) gate.Reading {
	r := gate.Reading{At: m.Clock.Now()}
	var err error
	panicked := task.Recover(m.Log, func() { r.Remaining, err = m.remaining(ctx, p) })
	if err = errors.Join(panicked, err); err != nil {
		r.Unknown = state.Clip(err.Error(), state.MaxSaid)
	}
	return r
}

func (m BudgetMeter) remaining(ctx context.Context, p *policy.Policy) (float64, error) {
	b := p.ErrorBudget
	if b.Query != "" && m.Metrics == nil {
		return 0, errors.New("the server has no Prometheus URL; restart it with --prometheus URL")
	}
	if b.Query != "" {
		return m.Metrics.Lowest(ctx, b.Query, m.Clock.Wall())
	}
	a, _, err := m.Availability(ctx, p.Select, b.Window)
	if err != nil {
		return 0, err
	}
	if a.ObservedSeconds == 0 {
		return 0, errors.New("no availability has been recorded for the selected hosts yet")
	}
	var hosts int
	if err := m.InLoop(ctx, func(_ *state.State, v *inventory.Inventory) { hosts = v.Selecting(p.Select) }); err != nil {
		return 0, err
	}
	return gate.Remaining(b, hosts, float64(a.ObservedSeconds), float64(a.AfloatSeconds+a.OtherSeconds)), nil
}
