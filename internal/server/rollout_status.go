package server

import (
	"context"

	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/scope"
)

// statusStep is one part of the hosts, to be counted for one rollout.
type statusStep struct {
	rollout string
	count   *explain.StatusCount
	part    []fleet.HostID
	last    bool
}

// walkStatuses counts the hosts of the listed rollouts in steps. It calls visit in the event loop, with the
// results of statusOf for each rollout that exists and is in the context's scope.
func (s *Server) walkStatuses(ctx context.Context, list func(*owner) []string, visit func(o *owner, st explain.Status, whole bool)) error {
	steps := func(o *owner) (all []statusStep, perStep int) {
		parts := o.parts()
		for _, id := range list(o) {
			if o.rolloutIn(scope.Of(ctx), id) == nil {
				continue
			}
			count := &explain.StatusCount{}
			for i, part := range parts {
				all = append(all, statusStep{id, count, part, i == len(parts)-1})
			}
		}
		return all, 1 + hostsPerStep/(1+len(o.view.ByID))
	}
	failed := map[string]bool{}
	return inSteps(ctx, s, steps, func(o *owner, step statusStep) {
		id, now := step.rollout, s.clock.Now()
		if failed[id] || o.view.Faults.Of(id) != nil {
			failed[id] = true
		} else {
			failed[id] = o.safely(func() { step.count.Add(o.state, o.view, id, step.part, now) }) != nil
		}
		if !step.last || o.state.Rollout(id) == nil {
			return
		}
		if failed[id] { // it lacks hosts
			step.count = &explain.StatusCount{}
		}
		st, whole := o.statusOf(id, step.count, now)
		visit(o, st, whole)
	})
}

// withStatus is walkStatuses for one rollout.
func (s *Server) withStatus(ctx context.Context, id string, visit func(o *owner, st explain.Status, whole bool)) error {
	return s.walkStatuses(ctx, func(*owner) []string { return []string{id} }, visit)
}

// owing returns the reboots that a rollout owes or pays off.
func (s *Server) owing(ctx context.Context, id string) (owing explain.Owing, err error) {
	err = s.walkFleet(ctx, func(o *owner, part []fleet.HostID) bool {
		return owing.Add(o.state, o.view.Inventory, id, part, s.clock.Now())
	})
	return owing, err
}

// addForecasts adds the ETA and the outlook for reboots to a status.
func (s *Server) addForecasts(ctx context.Context, st *explain.Status) error {
	var left explain.RestCopy
	var owing explain.Owing
	err := s.walkFleet(ctx, func(o *owner, part []fleet.HostID) bool {
		now := s.clock.Now()
		owes := owing.Add(o.state, o.view.Inventory, st.ID, part, now)
		going := left.Add(o.state, o.view, st.ID, part, now)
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
