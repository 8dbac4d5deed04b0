package preview

import (
	"context"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/problem"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/base/task"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/engine/tally"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/attention"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/query"
	"github.com/afloat-project/afloat/internal/server/refusal"
	"github.com/afloat-project/afloat/internal/server/scope"
	"github.com/afloat-project/afloat/internal/server/view"
)

// PreviewCommand returns what a command would do to a rollout. It changes nothing.
func (s *Planner) PreviewCommand(ctx context.Context, who audit.Actor, c state.Command) (view.Preview, error) {
	c.By, c.Person = who.Name, who.Individual()
	facts := view.Facts{KeepsRevert: c.KeepsRevert}
	if err := s.queries.WithStatus(ctx, c.Rollout, func(_ *loop.Fleet, st explain.Status, _ bool) { facts.Status = st }); err != nil {
		return view.Preview{}, err
	}
	checked, err := loop.Look(ctx, s.loop, func(f *loop.Fleet) (checkedCommand, error) {
		if f.State.Rollout(facts.Status.ID) == nil {
			return checkedCommand{}, &problem.RefusedError{Code: reason.NotFound, NotFound: true, Reason: "rollout " + c.Rollout + " is archived or does not exist"}
		}
		return s.checkCommand(f, c, &facts), nil
	})
	if err == nil && checked.refused == nil && c.Verb == state.Revert {
		err = s.countReverted(ctx, &facts)
	}
	if err != nil {
		return view.Preview{}, err
	}
	p, err := loop.Look(ctx, s.loop, func(f *loop.Fleet) (view.Preview, error) {
		p, refused := view.PreviewOf(api.RolloutVerb(c.Verb), facts), checked.refused
		if refused == nil {
			refused = s.previewSecondPerson(ctx, f, c, &p)
		}
		p.Refused = refusal.From(refused)
		return p, nil
	})
	if err == nil && p.Refused == nil && c.Verb == state.Revert && len(facts.Status.Sets) > 0 {
		p.Cost, err = s.RevertCost(ctx, c.Rollout, facts.Only)
	}
	if err != nil || checked.blocks.Empty() {
		return p, err
	}
	others := explain.PreviewLeftovers(checked.blocks)
	if err := s.loop.InspectHosts(ctx, others.Add); err != nil {
		err = query.NoteFault(ctx, &p.Status, err)
		return p, err
	}
	for _, x := range others.List() {
		if x.From != c.Rollout {
			p.Others = append(p.Others, attention.SharedVersion(x))
		}
	}
	return p, nil
}

// checkedCommand is why a command would be refused, or the versions that it would block.
type checkedCommand struct {
	refused error
	blocks  state.Versions
}

// checkCommand tries a command on a rollout that exists, and adds the facts that need no count of hosts.
func (s *Planner) checkCommand(f *loop.Fleet, c state.Command, facts *view.Facts) (out checkedCommand) {
	r := f.State.Rollout(c.Rollout)
	facts.Now, facts.Target = s.clock.Now(), r.Policy.Target
	_ = task.Recover(s.log, func() { // an abort or revert works even if its checks panic
		rec, err := command.Preview(f.State, f.Inventory, c, facts.Now)
		if err != nil {
			out.refused = err
			return
		}
		if rec.Command.Verb == state.Block {
			out.refused = command.Expired(r.ID)
			return
		}
		facts.Overrides, facts.Only = rec.Command.Passes, rec.Command.Releases
		if c.Verb != state.Revert {
			return
		}
		if !c.Few { // a key for some hosts blocks nothing for the others
			out.blocks = f.State.WouldBlock(r, facts.Only)
		}
		facts.Blocks = explain.VersionNames(f.Inventory, out.blocks)
	})
	return out
}

// countReverted adds the hosts that a revert would change or leave alone.
func (s *Planner) countReverted(ctx context.Context, facts *view.Facts) error {
	return s.loop.WalkFleet(ctx, func(f *loop.Fleet, part []fleet.HostID) bool {
		r := f.State.Rollout(facts.Status.ID)
		if r == nil {
			return false
		}
		panicked := task.Recover(s.log, func() {
			if len(facts.Only) > 0 {
				facts.HaveOnly += state.NewConflicts(f.State, r, facts.Only).Able(part)
				return
			}
			facts.Overlap.Add(f.State, f.Inventory, r, part)
			facts.Replaced += tally.Replaced(f.State, f.Inventory, r, part)
		})
		return panicked == nil
	})
}

// previewSecondPerson adds a warning if a command would need a second operator, and returns its refusal if only one may give it.
func (s *Planner) previewSecondPerson(ctx context.Context, f *loop.Fleet, c state.Command, p *view.Preview) error {
	if !s.RequiresSecondPerson() {
		return nil
	}
	c.Alone, c.Legacy = s.alone, scope.HasLegacyRights(ctx)
	var rec state.Record
	var err error
	panicked := task.Recover(s.log, func() { rec, err = command.Preview(f.State, f.Inventory, c, s.clock.Now()) }) != nil
	if panicked || err != nil || rec.Command.Opens == nil { // an abort or revert works even if its checks panic
		return err
	}
	warning := "The revert waits for a second operator, unless it is marked as urgent."
	if rec.Command.Opens.Done {
		warning = "The revert runs at once, and a second operator must confirm it afterwards."
	}
	p.Warnings = append(p.Warnings, warning)
	return nil
}
