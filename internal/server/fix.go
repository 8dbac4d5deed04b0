package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server/remedy"
	"github.com/afloat-project/afloat/internal/server/view"
)

// PlanFix chooses a remedy for each selected host. took is how long actions have taken.
func (s *Server) PlanFix(ctx context.Context, req remedy.Request, took []api.ActionDurations) (out api.FixPlan, err error) {
	err = s.withCopy(ctx, forPlan, func(f view.Fleet) (err error) {
		out, err = remedy.Fix(remedyFleet(f), req, func(text string, supersede []string) (remedy.Preview, error) {
			return s.previewFix(ctx, f, text, supersede, took)
		})
		return err
	})
	for i := range out.Steps {
		out.Steps[i].Blocked = cmp.Or(refusalOf(s.refuseIfStopped()), out.Steps[i].Blocked)
	}
	if s.cfg.Shard != "" {
		out.Warnings = append(out.Warnings, "the fix covers only the hosts of shard "+string(s.cfg.Shard))
	}
	return out, remedyRefusal(err)
}

func remedyFleet(f view.Fleet) remedy.Fleet {
	return remedy.Fleet{State: f.State, Inventory: f.Inventory, Now: f.Now}
}

func remedyRefusal(err error) error {
	if e, ok := errors.AsType[*remedy.Error](err); ok {
		return refuse(e.Code, e.Hint, "%s", e.Reason)
	}
	return asRefusal(err)
}

// refusalOf returns nil unless an error is a refusal.
func refusalOf(err error) *api.ErrorResponse {
	if e, ok := errors.AsType[*RefusedError](asRefusal(err)); ok {
		return &api.ErrorResponse{Code: string(e.Code), Error: e.Reason, Hint: e.Hint, Partial: e.Partial}
	}
	return nil
}

func (s *Server) previewFix(ctx context.Context, f view.Fleet, text string, supersede []string, took []api.ActionDurations) (out remedy.Preview, _ error) {
	c := &policyCheck{Fleet: f, start: state.Command{Verb: state.Start, Policy: text}, out: &api.PolicyCheck{}}
	err := s.read(&c.start)
	if err == nil {
		err = c.examine(ctx, s.cfg.Shard)
	}
	if err == nil {
		err = s.judge(c, supersede)
	}
	out.Refused = cmp.Or(refusalOf(err), c.out.Refused)
	if out.Refused != nil {
		return out, nil
	} else if err != nil {
		return out, err
	}
	if budget := view.ErrorBudget(s.previewBudget(ctx, c.start.Parsed)); budget != nil && budget.Waiting {
		out.Refused = &api.ErrorResponse{Code: budget.Code, Error: budget.Reason}
	}
	out.Restarts = c.out.Restarts
	_, services := explain.Services(f.State, f.Inventory, c.start.Parsed, f.Now)
	for _, text := range slices.Concat(explain.Unfixes(f.State, f.Inventory, c.start.Parsed), services) {
		out.Warnings = append(out.Warnings, strings.TrimPrefix(text, "warning: "))
	}
	if command.ExceedsAlone(f.Inventory, s.cfg.Alone, f.Inventory.Selecting(c.start.Parsed.Select)) {
		out.Warnings = append(out.Warnings, "the fix selects more hosts than one operator may change alone, so a second operator must resume its rollout")
	}
	expected, err := c.forecast(took, f.Inventory.Wall(f.Now))
	out.Forecast = expected.Forecast
	return out, err
}

// StartFix starts the steps of a plan that can start, and notes the result in each. few is set for an
// operator who is limited to some hosts.
func (s *Server) StartFix(ctx context.Context, who audit.Actor, p *api.FixPlan, why string, few bool) error {
	if !slices.ContainsFunc(p.Steps, api.FixStep.Startable) {
		return nil
	}
	return s.act(ctx, who, "fix.start", p.Subject, func() (string, error) {
		var started []string
		for i := range p.Steps {
			step := &p.Steps[i]
			if !step.Startable() {
				continue
			}
			id, err := s.Command(ctx, who, state.Command{Verb: state.Start, Policy: step.Policy, Supersede: step.Supersedes, Few: few})
			step.Rollout, step.Blocked = id, refusalOf(err)
			if err == nil {
				started = append(started, id)
			} else if step.Blocked == nil {
				return "", fmt.Errorf("the fix stopped after %s, and continues if you repeat it: %w", humanize.Count(len(started), "rollout"), err)
			}
		}
		return strings.TrimSuffix("started "+cmp.Or(strings.Join(started, ", "), "nothing")+": "+why, ": "), nil
	})
}
