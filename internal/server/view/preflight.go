package view

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/problem"
	"github.com/afloat-project/afloat/internal/base/task"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/server/edge"
	"github.com/afloat-project/afloat/internal/server/metrics"
)

// Service examines policies for a server. It changes nothing.
type Service struct {
	Shard   plan.Name
	Log     *slog.Logger
	Queries *edge.QueryThrottle
	Meter   metrics.BudgetMeter
	// Read parses the policy of a start.
	Read func(*state.Command) error
	// Stopped returns a refusal during an emergency stop.
	Stopped func() error
	// AsRefusal converts the engine's errors.
	AsRefusal func(error) error
	// Copy fills a copier in the event loop, and returns the result of its Finish.
	Copy func(context.Context, *Copier) (consistent bool, err error)
}

// Purposes have separate queues, so that no start waits for a plan.
const (
	forStart = "start"
	forPlan  = "plan"
)

// StartWarnings returns the warnings to show when a rollout of a policy starts: those of Check,
// and the hosts that cannot take its target.
func (s Service) StartWarnings(ctx context.Context, text string) ([]string, error) {
	var unable []string
	out, err := s.examine(ctx, forStart, text, func(c *check) error {
		unable = explain.Unable(c.State, c.Inventory, c.start.Parsed, c.Now)
		return nil
	})
	return append(out.Hot, unable...), err
}

// StoreWarnings is StartWarnings for a policy that is being stored.
func (s Service) StoreWarnings(ctx context.Context, text string) ([]string, error) {
	var more []string
	out, err := s.examine(ctx, forStart, text, func(c *check) error {
		more = append(explain.Unable(c.State, c.Inventory, c.start.Parsed, c.Now), command.StoredWarnings(c.State, c.Inventory, c.start.Parsed, c.Now)...)
		return nil
	})
	return append(out.Hot, more...), err
}

// Check returns what the server knows against a policy: warnings, the hosts that would not get the
// target, and why the start would be refused now. supersede are the rollouts that it would replace.
func (s Service) Check(ctx context.Context, text string, supersede []string) (api.PolicyCheck, error) {
	return s.examine(ctx, forPlan, text, func(c *check) error { return s.judge(c, supersede) })
}

// Forecast is Check with the course that the rollout would take. took is how long actions have taken.
func (s Service) Forecast(ctx context.Context, text string, took []api.ActionDurations, from time.Time) (*Plan, error) {
	var plan Plan
	out, err := s.examine(ctx, forPlan, text, func(c *check) (err error) {
		if err = cmp.Or(s.judge(c, nil), context.Cause(ctx)); err == nil {
			plan, err = c.forecast(took, from)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	plan.Hot, plan.Packages, plan.Refused, plan.ErrorBudget = out.Hot, out.Packages, out.Refused, out.ErrorBudget
	return &plan, nil
}

// judge adds what a start would do to each host, and why it would be refused now.
func (s Service) judge(c *check, supersede []string) error {
	c.out.Remedies = c.remedies()
	err := cmp.Or(s.Stopped(), s.AsRefusal(c.refusal(supersede)))
	if refused, ok := errors.AsType[*problem.RefusedError](err); ok {
		c.out.Refused = &api.ErrorResponse{Code: string(refused.Code), Error: refused.Reason, Hint: refused.Hint}
		return nil
	}
	return err
}

// examine checks a policy against a copy of the fleet, and calls more unless that fails.
func (s Service) examine(ctx context.Context, purpose, text string, more func(*check) error) (out api.PolicyCheck, err error) {
	start := state.Command{Verb: state.Start, Policy: text}
	if err := s.Read(&start); err != nil {
		return out, err
	}
	err = s.withCopy(ctx, purpose, func(f Fleet) error {
		c := &check{Fleet: f, start: start, out: &out}
		if err := c.examine(ctx, s.Shard); err != nil {
			return err
		}
		return more(c)
	})
	if err != nil {
		return out, s.AsRefusal(err)
	}
	if out.ErrorBudget = ErrorBudget(s.Meter.Preview(ctx, start.Parsed)); out.ErrorBudget != nil && out.ErrorBudget.Waiting {
		out.Hot = append(out.Hot, "warning: "+out.ErrorBudget.Reason)
	}
	if out.Refused != nil && !slices.Contains(out.Hot, command.AsThingsAre+out.Refused.Error) {
		out.Hot = append(out.Hot, command.AsThingsAre+out.Refused.Error)
	}
	return out, nil
}

// withCopy runs do on a copy of the fleet, in the caller's goroutine.
func (s Service) withCopy(ctx context.Context, purpose string, do func(Fleet) error) error {
	done, err := s.Queries.Copy(ctx, purpose)
	if err != nil {
		return err
	}
	defer done()
	var c *Copier
	for consistent := false; !consistent; {
		c = &Copier{}
		if consistent, err = s.Copy(ctx, c); err != nil {
			return err
		}
	}
	f, err := c.Fleet()
	if err != nil {
		return err
	}
	panicked := task.Recover(s.Log, func() { err = do(f) })
	return cmp.Or(panicked, err)
}
