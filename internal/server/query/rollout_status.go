package query

import (
	"context"
	"log/slog"
	"time"

	"github.com/afloat-project/afloat/internal/base/task"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/scope"
	"github.com/afloat-project/afloat/internal/server/view"
)

// statusStep is one part of the hosts, to be counted for one rollout.
type statusStep struct {
	rollout string
	count   *explain.StatusCount
	part    []fleet.HostID
	last    bool
}

// walkStatuses counts the hosts of the listed rollouts in steps. It calls visit in the event loop, with the
// results of StatusOf for each rollout that exists and is in the context's scope.
func (s *Service) walkStatuses(ctx context.Context, listed func(*rollout.Rollout) bool, visit func(f *loop.Fleet, st explain.Status, whole bool)) error {
	shown := func(r *rollout.Rollout) bool { return listed(r) && scope.Of(ctx).Covers(r.Policy.Select) }
	steps := func(f *loop.Fleet) (all []statusStep, perStep int) {
		parts := f.Parts()
		for _, id := range f.State.RolloutIDs {
			if !shown(f.State.Rollout(id)) {
				continue
			}
			count := &explain.StatusCount{}
			for i, part := range parts {
				all = append(all, statusStep{id, count, part, i == len(parts)-1})
			}
		}
		return all, 1 + loop.HostsPerStep/(1+len(f.Inventory.ByID))
	}
	failed := map[string]bool{}
	return loop.InSteps(ctx, s.loop.WithIndex(shown), steps, func(f *loop.Fleet, step statusStep) {
		id, now := step.rollout, s.clock.Now()
		if failed[id] || f.Index.Faults.Of(id) != nil {
			failed[id] = true
		} else {
			failed[id] = task.Recover(s.log, func() { step.count.Add(f.State, f.Index, id, step.part, now) }) != nil
		}
		if !step.last || f.State.Rollout(id) == nil {
			return
		}
		if failed[id] { // it lacks hosts
			step.count = &explain.StatusCount{}
		}
		st, whole := StatusOf(f, id, step.count, now, s.log)
		visit(f, st, whole)
	})
}

// WithStatus is walkStatuses for one rollout.
func (s *Service) WithStatus(ctx context.Context, id string, visit func(f *loop.Fleet, st explain.Status, whole bool)) error {
	return s.walkStatuses(ctx, only(id), visit)
}

// StatusOf describes a rollout. If that fails, it returns what the records alone
// say and whole is false, so that one broken rollout hides no other.
func StatusOf(f *loop.Fleet, id string, count *explain.StatusCount, now time.Time, log *slog.Logger) (st explain.Status, whole bool) {
	r := f.State.Rollout(id)
	if r == nil {
		return st, false
	}
	if fault := f.Index.Faults.Of(id); fault != nil {
		return explain.Degraded(r, fault.String()), false
	}
	if err := task.Recover(log, func() { st, _ = count.Status(f.State, f.Index, id, now) }); err != nil {
		return explain.Degraded(r, err.Error()), false
	}
	return st, true
}

// owing returns the reboots that a rollout owes or pays off.
func (s *Service) owing(ctx context.Context, id string) (owing explain.Owing, err error) {
	err = s.loop.WalkFleet(ctx, func(f *loop.Fleet, part []fleet.HostID) bool {
		return owing.Add(f.State, f.Inventory, id, part, s.clock.Now())
	})
	return owing, err
}

// addForecasts adds the ETA and the outlook for reboots to a status.
func (s *Service) addForecasts(ctx context.Context, st *explain.Status) error {
	var left explain.RestCopy
	var owing explain.Owing
	err := s.loop.WithIndex(nil).WalkFleet(ctx, func(f *loop.Fleet, part []fleet.HostID) bool {
		now := s.clock.Now()
		owes := owing.Add(f.State, f.Inventory, st.ID, part, now)
		going := left.Add(f.State, f.Index, st.ID, part, now)
		return owes || going
	})
	if err != nil {
		return err
	}
	if owing.Any() {
		if o := s.outlook(owing); o.Late > 0 {
			st.Debt, st.Times.DebtDue, st.Times.DebtEnds = o.Text(), o.Due, o.Ends
		}
	}
	if rest, going := left.Rest(); going {
		eta := s.eta(st.ID, rest)
		st.ETA = eta.Text()
		if eta.Stuck == "" {
			st.Times.Done, st.Times.Over, st.Times.Earliest = eta.Done, eta.Over, eta.Least
		}
	}
	return nil
}

// walkRollout visits the hosts of a rollout in parts. It visits no more once the rollout has retired.
func (s *Service) walkRollout(ctx context.Context, id string, visit func(view.Roster)) error {
	parts := func(f *loop.Fleet) (parts []view.Part, perStep int) {
		if x := roster(f, id, s.clock.Now()); x.Rollout != nil {
			parts = x.Parts(loop.HostsPerStep)
		}
		return parts, 1
	}
	return loop.InSteps(ctx, s.loop.WithIndex(only(id)), parts, func(f *loop.Fleet, part view.Part) {
		if x := roster(f, id, s.clock.Now()); x.Rollout != nil {
			x.Part = part
			visit(x)
		}
	})
}
