package preview

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/problem"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/server/query"
	"github.com/afloat-project/afloat/internal/server/refusal"
	"github.com/afloat-project/afloat/internal/server/view"
)

// StartWarnings returns the warnings to show when a rollout of a policy starts: those of CheckPolicy,
// the hosts that cannot take its target, and what keeps it from moving.
func (s *Planner) StartWarnings(ctx context.Context, text string) ([]string, error) {
	var unable []string
	out, err := s.examine(ctx, query.ForStart, text, func(c *policyCheck) error {
		c.findLimits(false)
		stuck, err := c.standstill(true)
		unable = slices.Concat(explain.Unable(c.State, c.Inventory, c.start.Parsed, c.Now), c.freezeWaits, stuck)
		return err
	})
	return append(out.Hot, unable...), err
}

// StoreWarnings is StartWarnings for a policy that is being stored.
func (s *Planner) StoreWarnings(ctx context.Context, text string) ([]string, error) {
	var more []string
	out, err := s.examine(ctx, query.ForStart, text, func(c *policyCheck) error {
		c.findLimits(true)
		more = append(explain.Unable(c.State, c.Inventory, c.start.Parsed, c.Now), command.StoredWarnings(c.State, c.Inventory, c.start.Parsed, c.Now)...)
		stuck, err := c.standstill(c.start.Parsed.Schedule.Once())
		more = append(more, stuck...)
		return err
	})
	return append(out.Hot, more...), err
}

// CheckPolicy returns what the server knows against a policy: warnings, the hosts that would not get the
// target, and why the start would be refused now. supersede are the rollouts that it would replace.
func (s *Planner) CheckPolicy(ctx context.Context, text string, supersede []string) (api.PolicyCheck, error) {
	return s.examine(ctx, query.ForPlan, text, func(c *policyCheck) error { return s.judge(c, supersede) })
}

// Forecast is CheckPolicy with the course that the rollout would take. took is how long actions have taken.
func (s *Planner) Forecast(ctx context.Context, text string, took []api.ActionDurations, from time.Time) (*view.Plan, error) {
	var plan view.Plan
	out, err := s.examine(ctx, query.ForPlan, text, func(c *policyCheck) (err error) {
		if err = cmp.Or(s.judge(c, nil), context.Cause(ctx)); err == nil {
			plan, err = c.forecast(took, from)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	plan.AddCheck(out)
	return &plan, nil
}

// judge adds what a start would do to each host, and why it would be refused now.
func (s *Planner) judge(c *policyCheck, supersede []string) error {
	c.findLimits(!c.start.Parsed.Schedule.Once()) // a policy with a schedule is meant to be stored
	c.findWork()
	c.out.Hot = append(c.out.Hot, command.ProofGaps(c.State, c.Inventory, c.start.Parsed, c.Now)...)
	err := cmp.Or(refusal.IfStopped(s.brake.Stopped()), refusal.From(c.refusal(supersede)))
	if refused, ok := errors.AsType[*problem.RefusedError](err); ok {
		c.out.Refused = &api.ErrorResponse{Code: string(refused.Code), Error: refused.Reason, Hint: refused.Hint}
		return nil
	}
	return err
}

// examine checks a policy against a copy of the fleet, and calls more unless that fails.
func (s *Planner) examine(ctx context.Context, purpose, text string, more func(*policyCheck) error) (api.PolicyCheck, error) {
	return s.examineAfter(ctx, purpose, text, func(*policyCheck) error { return nil }, more)
}

// examineAfter is examine, on a copy that prepare has changed.
func (s *Planner) examineAfter(ctx context.Context, purpose, text string, prepare, more func(*policyCheck) error) (out api.PolicyCheck, err error) {
	start := state.Command{Verb: state.Start, Policy: text}
	if err := s.ReadPolicy(&start); err != nil {
		return out, err
	}
	loads := s.watcher.PreviewLoads(ctx, start.Parsed)
	err = s.queries.WithCopy(ctx, purpose, func(f view.Fleet) error {
		c := &policyCheck{Fleet: f, start: start, out: &out}
		if err := prepare(c); err != nil {
			return err
		}
		if err := c.examine(ctx, s.shard); err != nil {
			return err
		}
		out.Hot = append(out.Hot, explain.LoadWarnings(c.Inventory, start.Parsed, loads, c.Now)...)
		return more(c)
	})
	if err != nil {
		return out, refusal.From(err)
	}
	if err := s.queries.RedactLimits(ctx, out.LimitedBy); err != nil {
		return api.PolicyCheck{}, err
	}
	warnings, err := s.watcher.SilenceWarnings(ctx, start.Parsed)
	if err != nil {
		return out, err
	}
	out.Hot = append(out.Hot, warnings...)
	if out.ErrorBudget = view.ErrorBudget(s.watcher.PreviewBudget(ctx, start.Parsed)); out.ErrorBudget != nil && out.ErrorBudget.Waiting {
		out.Hot = append(out.Hot, "warning: "+out.ErrorBudget.Reason)
	}
	if out.Refused != nil && !slices.Contains(out.Hot, command.AsThingsAre+out.Refused.Error) {
		out.Hot = append(out.Hot, command.AsThingsAre+out.Refused.Error)
	}
	return out, nil
}
