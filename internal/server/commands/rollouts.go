package commands

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/problem"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/base/task"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/engine/tally"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/refusal"
)

// Command carries out what an operator wants done to a rollout, and returns
// the rollout's id. It is refused while the store takes no decisions.
func (s *Desk) Command(ctx context.Context, who audit.Actor, c state.Command) (string, error) {
	c.By, c.Person = who.Name, who.Individual()
	what, target := "rollout."+string(c.Verb), c.Rollout
	switch c.Verb {
	case state.Release:
		what, target = "host."+string(c.Verb), string(c.Host)
	case state.Policy:
		what, target = "policy."+string(c.Standing.Kind), c.Standing.Name
	case state.Block:
		what, target = "package."+string(c.Verb), c.Target
	case state.Allow:
		what, target = "bundle."+string(c.Verb), c.Target
	}
	var id string
	err := s.auditor.Act(ctx, who, what, target, func() (string, error) {
		if err := s.planner.ReadPolicy(&c); err != nil {
			return c.Reason, err
		}
		if c.Parsed != nil && !c.Parsed.Schedule.Once() {
			return "", refusal.New(reason.InvalidPolicy, `store it with "afloat apply FILE"; "afloat policy run NAME" then runs it at once`, "cannot start rollout: the policy has a schedule")
		}
		var err error
		id, err = s.submit(ctx, c)
		if c.Select != "" {
			c.Reason = strings.TrimSpace(c.Reason + " (on hosts with " + c.Select + ")")
		}
		if err == nil {
			c.Reason = joinReasons(c.Reason, s.revertOutcome(ctx, c))
		}
		if len(c.Packages) > 0 {
			return fmt.Sprintf("only %s: %s", humanize.List(c.Packages, 20, len(c.Packages)), c.Reason), err
		}
		if id != "" && c.Reason == "" {
			return id, err
		}
		return c.Reason, err
	})
	if err == nil && c.Verb == state.Revert && len(c.Packages) == 0 {
		err = s.checkReverted(ctx, id)
	}
	return id, err
}

// checkReverted fails if a revert that has begun leaves the target on hosts of the rollout.
func (s *Desk) checkReverted(ctx context.Context, id string) error {
	var overlap tally.Overlap
	var target policy.Target
	err := s.loop.WalkFleet(ctx, func(f *loop.Fleet, part []fleet.HostID) bool {
		r := f.State.Rollout(id)
		if r == nil {
			return false
		}
		target = r.Policy.Target
		return task.Recover(s.log, func() { overlap.Add(f.State, f.Inventory, r, part) }) == nil // the revert has begun all the same
	})
	if err != nil || len(overlap.By) == 0 {
		return err
	}
	return &problem.RefusedError{Code: reason.RevertIncomplete, Partial: true, Hint: overlap.Hint(),
		Reason: fmt.Sprintf("rollout %s is reverting its own changes, but %s", id, overlap.Stays(target))}
}

// Release lets a quarantined host, by id or name, take part again.
func (s *Desk) Release(ctx context.Context, who audit.Actor, name, reason string) error {
	id, err := s.loop.FindHost(ctx, name)
	if err != nil {
		return err
	}
	if done, err := s.identity.TakeBack(ctx, who, id, reason); done || err != nil {
		return err
	}
	_, err = s.Command(ctx, who, state.Command{Verb: state.Release, Host: id, Reason: reason})
	return err
}

// Allow lets back what was reverted, by the name of a patch set or target.
func (s *Desk) Allow(ctx context.Context, who audit.Actor, name, reason string) error {
	_, err := s.Command(ctx, who, state.Command{Verb: state.Allow, Target: name, Reason: reason})
	return err
}

// StartFix starts the steps of a plan that can start, and notes the result in each. few is set for an
// operator who is limited to some hosts.
func (s *Desk) StartFix(ctx context.Context, who audit.Actor, p *api.FixPlan, why string, few bool) error {
	if !slices.ContainsFunc(p.Steps, api.FixStep.Startable) {
		return nil
	}
	return s.auditor.Act(ctx, who, "fix.start", p.Subject, func() (string, error) {
		var started []string
		for i := range p.Steps {
			step := &p.Steps[i]
			if !step.Startable() {
				continue
			}
			id, err := s.Command(ctx, who, state.Command{Verb: state.Start, Policy: step.Policy, Supersede: step.Supersedes, Few: few})
			step.Rollout, step.Blocked = id, refusal.Response(err)
			if err == nil {
				started = append(started, id)
			} else if step.Blocked == nil {
				return "", fmt.Errorf("the fix stopped after %s, and continues if you repeat it: %w", humanize.Count(len(started), "rollout"), err)
			}
		}
		return strings.TrimSuffix("started "+cmp.Or(strings.Join(started, ", "), "nothing")+": "+why, ": "), nil
	})
}
