package preview

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/server/query"
	"github.com/afloat-project/afloat/internal/server/scope"
	"github.com/afloat-project/afloat/internal/server/view"
)

// maxPromotions limits the chain of packages.from that a forecast follows. It may be a cycle.
const maxPromotions = 4

// CheckNextRun is CheckPolicy for the next run of a policy that is stored, or is about to be.
func (s *Planner) CheckNextRun(ctx context.Context, text string) (api.PolicyCheck, error) {
	return s.examineNextRun(ctx, text, func(*policyCheck) error { return nil })
}

// ForecastNextRun is Forecast for that run.
func (s *Planner) ForecastNextRun(ctx context.Context, text string) (*view.Plan, error) {
	var f view.Plan
	out, err := s.examineNextRun(ctx, text, func(c *policyCheck) (err error) {
		f, err = c.forecast(view.ActionDurations(c.State.ActionDurations()), c.out.Run.At)
		return err
	})
	if err != nil {
		return nil, err
	}
	f.AddCheck(out)
	return &f, nil
}

func (s *Planner) examineNextRun(ctx context.Context, text string, more func(*policyCheck) error) (api.PolicyCheck, error) {
	prepare := func(c *policyCheck) error {
		if err := s.findNextRun(ctx, c, maxPromotions); err != nil {
			return err
		}
		c.Inventory = command.Ahead(c.Inventory, c.Now, c.out.Run.At)
		c.out.Run.Notes = append(c.out.Run.Notes, explain.RunNotes(c.State, c.Inventory, c.start.Parsed, c.out.Run.At, c.Now)...)
		return nil
	}
	return s.examineAfter(ctx, query.ForPlan, text, prepare, func(c *policyCheck) error {
		if err := cmp.Or(s.judge(c, nil), context.Cause(ctx)); err != nil {
			return err
		}
		// A run without work is no error, and one with a rival is queued.
		if r := c.out.Refused; r != nil && slices.Contains([]reason.Code{reason.NothingToDo, reason.RolloutConflict}, reason.Code(r.Code)) {
			c.out.Refused = nil
		}
		return more(c)
	})
}

// findNextRun sets the run of a check, and adds to its state what will be proven for it.
func (s *Planner) findNextRun(ctx context.Context, c *policyCheck, depth int) error {
	c.start.Scheduled, c.out.Run = true, &api.PlannedRun{}
	if err := command.ResolveCVE(c.State, c.Inventory, &c.start); err != nil {
		return err
	}
	if err := s.assumePromotion(ctx, c, depth); err != nil {
		return err
	}
	_, ends, err := s.currentRun(ctx, c, c.start.Parsed.Name)
	c.out.Run.At = state.Later(ends, command.NextRun(c.State, c.Inventory, c.start.Parsed, c.Now)).UTC()
	return err
}

// currentRun returns the unfinished run of a stored policy or nil, and its ETA on the wall clock.
// That is zero if the run waits for an operator.
func (s *Planner) currentRun(ctx context.Context, c *policyCheck, name string) (*rollout.Rollout, time.Time, error) {
	r := c.State.Rollout(cmp.Or(c.State.Standing[name], &state.StoredPolicy{}).Rollout)
	if r == nil || r.PastItsWaves() {
		return nil, time.Time{}, nil
	}
	st, _, _, err := s.queries.Follow(scope.Lift(ctx), r.ID, query.Nobody)
	stuck := st.ETA != "" && st.Times.Over.IsZero()
	if err != nil || r.Stopped() || stuck {
		return r, time.Time{}, err
	}
	return r, c.Inventory.Wall(state.Later(c.Now, st.Times.Over)), nil
}

// assumePromotion adds what the current and the coming runs of the policy in packages.from will prove.
func (s *Planner) assumePromotion(ctx context.Context, c *policyCheck, depth int) error {
	options := c.start.Parsed.Packages
	stored := c.State.Standing[options.From]
	if stored == nil || depth == 0 {
		return nil
	}
	switch r, ends, err := s.currentRun(ctx, c, options.From); {
	case err != nil:
		return err
	case r == nil:
	case ends.IsZero():
		c.noteRun("%s proves nothing while its rollout %s waits for an operator", options.From, r.ID)
		return nil
	default:
		c.assumeProven(r.Sets, ends)
	}
	source := &policyCheck{Fleet: c.Fleet, start: state.Command{Verb: state.Start, Policy: stored.Text}, out: &api.PolicyCheck{}}
	readable := command.Read(&source.start) == nil
	due := readable && (stored.Requested || !source.start.Parsed.Schedule.Once())
	if !due || stored.Suspended != "" {
		c.noteRun("%s has no next run, so it proves no further versions", options.From)
		return nil
	}
	if err := s.findNextRun(ctx, source, depth-1); err != nil {
		return err
	}
	// Updates that are too new for its first run may be old enough for its last one.
	first, latest := source.out.Run.At, command.NextDue(c.State, c.start.Parsed, c.Inventory.Wall(c.Now)).Add(-options.ProvenFor)
	for _, at := range slices.Compact([]time.Time{first, command.LastRun(source.start.Parsed, first, latest)}) {
		if err := c.assumeRun(source, at); err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}

// assumeRun adds what one run of the proving policy will prove.
func (c *policyCheck) assumeRun(source *policyCheck, at time.Time) error {
	source.Inventory, source.out.Run.At, source.limits = command.Ahead(c.Inventory, c.Now, at), at, nil
	source.findLimits(true)
	source.findWork()
	f, err := source.forecast(view.ActionDurations(c.State.ActionDurations()), at)
	if f.Stuck != "" {
		c.noteRun("%s proves nothing, because %s", source.start.Parsed.Name, f.Standstill())
	}
	if err != nil || f.Ends.IsZero() {
		return err
	}
	sets := eligible.Of(source.State, source.Inventory, source.start.Parsed, c.Now).Sets
	for i, set := range sets { // a set also has the updates of hosts that cannot take them
		sets[i] = packages.SetOf(set.Platform, slices.DeleteFunc(set.Entries(), func(e packages.Entry) bool {
			return !e.Dependency && !slices.ContainsFunc(source.out.Forecast.Updates, func(g api.PlannedUpdates) bool {
				return set.Platform.Same(packages.Platform(g.Platform)) && slices.Contains(g.Updates, string(e.Release))
			})
		}))
	}
	if c.assumeProven(sets, f.Ends) {
		c.State.Begun = max(c.State.Begun, source.State.Begun) + 1 // a rollout's ID decides the order of its hosts
	}
	return nil
}

// assumeProven adds sets that the policy in packages.from proves at a time of the wall clock, and reports whether they are new.
func (c *policyCheck) assumeProven(sets []packages.Set, wall time.Time) bool {
	from := c.start.Parsed.Packages.From
	proofs := c.State.ProvenSets(c.Now).By(from)
	isNew := func(set packages.Set) bool {
		return slices.ContainsFunc(set.Entries(), func(e packages.Entry) bool {
			return !e.Dependency && proofs.Since(set.Platform, e.Release, false).IsZero()
		})
	}
	if !slices.ContainsFunc(sets, isNew) {
		return false
	}
	c.State = c.State.AssumeProven(from, sets, c.Now.Add(wall.Sub(c.Inventory.Wall(c.Now))))
	c.noteRun("assumes that %s proves its versions at %s", from, humanize.Time(wall.UTC()))
	return true
}

func (c *policyCheck) noteRun(format string, args ...any) {
	c.out.Run.Notes = slices.Compact(append(c.out.Run.Notes, fmt.Sprintf(format, args...)))
}
