package query

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/nearest"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/contact"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/refusal"
	"github.com/afloat-project/afloat/internal/server/scope"
	"github.com/afloat-project/afloat/internal/server/view"
)

// Rollouts lists all rollouts, oldest first.
func (s *Service) Rollouts(ctx context.Context) ([]explain.Status, error) {
	out := []explain.Status{}
	err := s.walkStatuses(ctx, allIn(ctx), func(_ *loop.Fleet, st explain.Status, _ bool) { out = append(out, st) })
	return out, err
}

// Shortfalls are the complete rollouts that some of their hosts lack.
func (s *Service) Shortfalls(ctx context.Context, counted ...explain.Status) ([]explain.Shortfall, error) {
	if counted == nil {
		complete := func(r *rollout.Rollout) bool { return r.Phase == rollout.PhaseComplete }
		if err := s.walkStatuses(ctx, complete, func(_ *loop.Fleet, st explain.Status, _ bool) { counted = append(counted, st) }); err != nil {
			return nil, err
		}
	}
	return loop.Look(ctx, s.loop.WithIndex(allIn(ctx)), func(f *loop.Fleet) ([]explain.Shortfall, error) {
		return explain.ShortfallsAmong(f.State, f.Index, allIn(ctx), s.clock.Now(), counted), nil
	})
}

// Rollout is one rollout with its hosts.
func (s *Service) Rollout(ctx context.Context, id string) (explain.Status, []api.RolloutHost, error) {
	st, members, _, err := s.Follow(ctx, id, 0)
	return st, members, err
}

// FindRollout takes the name of a rollout for its id. Whatever is no name stays as it is.
func (s *Service) FindRollout(ctx context.Context, name string) (string, error) {
	return s.FindRolloutFor(ctx, name, "")
}

// FindRolloutFor is FindRollout for a command.
func (s *Service) FindRolloutFor(ctx context.Context, name string, verb state.Verb) (string, error) {
	if state.IsID(name) {
		return name, nil
	}
	return loop.Look(ctx, s.loop, func(f *loop.Fleet) (string, error) {
		var ids []string
		for _, r := range f.State.Rollouts() {
			if r.Policy.Name == name && scope.Of(ctx).Covers(r.Policy.Select) {
				ids = append(ids, r.ID)
			}
		}
		if len(ids) > 1 && f.State.Standing[name] != nil {
			ids = meantRuns(f.State, ids, verb)
		}
		if len(ids) > 1 {
			return "", ambiguousRollout(f.State, name, ids, verb)
		}
		return append(ids, name)[0], nil
	})
}

// meantRuns narrows the runs of a stored policy to those that are under way, or else to the latest.
// A revert must name its rollout, because the culprit is often an earlier one.
func meantRuns(s *state.State, ids []string, verb state.Verb) []string {
	meant := slices.DeleteFunc(slices.Clone(ids), func(id string) bool {
		r := s.Rollout(id)
		if verb == state.Resume {
			return !r.Stopped() && r.Back.Paused == "" && len(r.Back.Broke) == 0
		}
		return !command.Active(r)
	})
	switch {
	case verb == state.Revert:
		return ids
	case len(meant) == 0:
		return ids[len(ids)-1:]
	}
	return meant
}

// Nobody is a cursor for who does not want to know of the hosts: in a large fleet they take long.
const Nobody = math.MaxUint64

// Follow is Rollout with those of its hosts that changed since the cursor, which
// an earlier call returned; 0 is for all of them, and Nobody for none.
func (s *Service) Follow(ctx context.Context, id string, cursor uint64) (explain.Status, []api.RolloutHost, uint64, error) {
	var st explain.Status
	var moves uint64
	var whole bool
	err := s.WithStatus(ctx, id, func(f *loop.Fleet, status explain.Status, ok bool) { st, whole, moves = status, ok, f.Server.Moves() })
	if err != nil {
		return st, nil, 0, err
	}
	members := []api.RolloutHost{}
	if st.ID == "" {
		if old, err := s.retired(ctx, id); err == nil {
			return old, members, 0, nil
		}
		return st, nil, 0, s.unknownRollout(ctx, id)
	}
	if !whole {
		return st, members, cursor, nil
	}
	if cursor != Nobody {
		changed, next, err := s.follow(ctx, id, cursor, moves)
		if err != nil {
			err = NoteFault(ctx, &st, err)
			return st, members, cursor, err
		}
		members, cursor = changed, next
	}
	failed := s.addForecasts(ctx, &st)
	err = NoteFault(ctx, &st, failed)
	return st, members, cursor, err
}

// unknownRollout returns the refusal of an ID, with the nearest one in the context's scope.
func (s *Service) unknownRollout(ctx context.Context, id string) error {
	known, err := loop.Look(ctx, s.loop, func(f *loop.Fleet) (known []string, _ error) {
		for _, r := range f.State.Rollouts() {
			if scope.Of(ctx).Covers(r.Policy.Select) {
				known = append(known, r.ID, r.Policy.Name)
			}
		}
		return known, nil
	})
	if err != nil {
		return err
	}
	return refusal.NotFound(cmp.Or(nearest.DidYouMean(id, known), "run \"afloat rollout list\""), "rollout", id)
}

// NoteFault turns a panic in a rollout's details into the Fault of its status, so that an abort or revert
// is still offered and answered. It returns the errors that end the whole request.
func NoteFault(ctx context.Context, st *explain.Status, err error) error {
	if err == nil || ctx.Err() != nil || errors.Is(err, loop.ErrEnded) {
		return err
	}
	st.Fault = err.Error()
	return nil
}

// Evidence is what the gate's verdict on a rollout rests on.
func (s *Service) Evidence(ctx context.Context, id string) (explain.Evidence, error) {
	e, err := loop.Look(ctx, s.loop.WithIndex(only(id)), func(f *loop.Fleet) (explain.Evidence, error) {
		e, ok := explain.EvidenceOf(f.State, f.Index, id, s.clock.Now())
		if !ok || rolloutIn(f, scope.Of(ctx), id) == nil {
			return explain.Evidence{}, refusal.New(reason.NotFound, "run \"afloat rollout list\"; for a retired rollout, \"afloat audit\" lists the crashes", "rollout %q not found, or no longer monitored", id)
		}
		return e, nil
	})
	if err == nil {
		e.Held, err = s.heldChange(ctx, id)
	}
	return e, err
}

// roster returns the hosts of a rollout. Its Rollout is nil for an unknown ID.
func roster(f *loop.Fleet, id string, now time.Time) view.Roster {
	return view.Roster{State: f.State, View: f.Index, Rollout: f.State.Rollout(id), Now: now, Enrolled: func(id fleet.HostID) (string, fleet.Labels) {
		if h := f.Hosts.Host(id); h != nil {
			return h.Name(), h.Status().Labels
		}
		return string(id), nil
	}}
}

// ambiguousRollout refuses a name that several rollouts have, and describes the newest of them. ids are oldest first.
func ambiguousRollout(s *state.State, name string, ids []string, verb state.Verb) error {
	const most = 5
	var runs []string
	for _, id := range slices.Backward(ids) {
		r, progress := s.Rollout(id), "finished"
		if command.Active(r) {
			progress = "unfinished"
		}
		runs = append(runs, fmt.Sprintf("%s (%s, started %s)", id, progress, humanize.Time(r.Started.UTC())))
	}
	why := ""
	if verb == state.Revert {
		why = "; a revert must name its rollout, because a finished one may be at fault"
	}
	hint := "use one of these IDs: " + humanize.List(runs, most, len(runs))
	return refusal.New(reason.AmbiguousName, hint, "rollout name %q is ambiguous: %d rollouts have it%s", name, len(ids), why)
}

// Selects is whom a rollout is about.
func (s *Service) Selects(ctx context.Context, id string) (fleet.Selector, error) {
	return loop.Look(ctx, s.loop, func(f *loop.Fleet) (fleet.Selector, error) {
		r := f.State.Rollout(id)
		if r == nil {
			return fleet.Selector{}, refusal.New(reason.NotFound, "run \"afloat rollout list\"", "rollout %q not found", id)
		}
		return r.Policy.Select, nil
	})
}

// Debts lists the hosts that owe a reboot, the longest first, and whether they
// will be in time.
func (s *Service) Debts(ctx context.Context) ([]api.RebootDebt, error) {
	var ledger []*api.RebootDebt
	now := s.clock.Now()
	err := s.loop.Walk(ctx, func(f *loop.Fleet, h *contact.Host) {
		if d := explain.DebtOf(f.State, f.Inventory, h.ID()); !d.Since.IsZero() {
			ledger = append(ledger, new(shownDebt(d, now)))
		}
	})
	if err != nil {
		return nil, err
	}
	rollouts, err := loop.Look(ctx, s.loop, func(f *loop.Fleet) ([]string, error) {
		return slices.DeleteFunc(slices.Clone(f.State.RolloutIDs), func(id string) bool { return f.State.Rollout(id).Policy.Debt.Reboot == 0 }), nil
	})
	var owing []explain.Owing
	for _, id := range rollouts {
		owed, err := s.owing(ctx, id)
		if err != nil {
			return nil, err
		}
		if owed.Any() {
			owing = append(owing, owed)
		}
	}
	return view.Debts(ledger, owing, s.clock.Now()), err
}

func shownDebt(d explain.RebootDebt, now time.Time) api.RebootDebt {
	shown := view.RebootDebt(d)
	shown.Overdue = d.Overdue(now)
	return shown
}

// ActionDurations lists how long actions have taken, by action and class of hardware.
func (s *Service) ActionDurations(ctx context.Context) ([]state.Class, error) {
	return loop.Look(ctx, s.loop, func(f *loop.Fleet) ([]state.Class, error) { return f.State.ActionDurations(), nil })
}
