package server

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/scope"
	"github.com/afloat-project/afloat/internal/server/view"
)

// hostsPerStep is how many hosts one query of the event loop visits, which takes a few milliseconds.
const hostsPerStep = 1000

// walk visits the hosts in the context's scope, in the order of their IDs. Between its steps the event loop serves others, so
// hosts that join or are revoked meanwhile may be left out.
func (s *Server) walk(ctx context.Context, visit func(*owner, *host)) error {
	sc := scope.Of(ctx)
	return inSteps(ctx, s, func(o *owner) ([]fleet.HostID, int) { return o.view.Hosts(), hostsPerStep }, func(o *owner, id fleet.HostID) {
		if h := o.hosts[id]; h.in(sc) && h.reg.Revoked.IsZero() {
			visit(o, h)
		}
	})
}

// inSteps visits the items that list returns, with one query for each perStep of them. The items must never change.
func inSteps[T any](ctx context.Context, s *Server, list func(*owner) (items []T, perStep int), visit func(*owner, T)) error {
	return stepWhile(ctx, s, list, func(o *owner, item T) bool {
		visit(o, item)
		return true
	})
}

// stepWhile is inSteps until visit returns false.
func stepWhile[T any](ctx context.Context, s *Server, list func(*owner) (items []T, perStep int), visit func(*owner, T) (more bool)) error {
	var stepping sync.Mutex
	defer stepping.Lock() // a canceled query may still be on the event loop, and must not visit after the return
	var rest []T
	for perStep := 0; perStep == 0 || len(rest) > 0; {
		_, err := look(ctx, s, func(o *owner) (struct{}, error) {
			if !stepping.TryLock() {
				return struct{}{}, nil
			}
			defer stepping.Unlock()
			if perStep == 0 {
				rest, perStep = list(o)
			}
			step := rest[:min(perStep, len(rest))]
			rest = rest[len(step):]
			for _, item := range step {
				if !visit(o, item) {
					rest = nil
					break
				}
			}
			return struct{}{}, nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// InspectHosts is Inspect for each part of the hosts in the context's scope, in the order of their IDs. Between the parts the event
// loop serves others, so a listed host may have been revoked. An empty fleet has one empty part.
func (s *Server) InspectHosts(ctx context.Context, query func(*state.State, *inventory.Inventory, []fleet.HostID, time.Time)) error {
	return s.walkParts(ctx, func(o *owner, ids []fleet.HostID) { query(o.state, o.view.Inventory, ids, s.clock.Now()) })
}

func (s *Server) walkParts(ctx context.Context, visit func(*owner, []fleet.HostID)) error {
	sc := scope.Of(ctx)
	return s.walkFleet(ctx, func(o *owner, part []fleet.HostID) bool {
		visit(o, o.hostsIn(sc, part))
		return true
	})
}

// walkFleet visits the parts of the whole fleet, whatever the context's scope, until visit returns false.
func (s *Server) walkFleet(ctx context.Context, visit func(*owner, []fleet.HostID) (more bool)) error {
	return stepWhile(ctx, s, func(o *owner) ([][]fleet.HostID, int) { return o.parts(), 1 }, visit)
}

// parts divides the enrolled hosts. An empty fleet has one empty part.
func (o *owner) parts() [][]fleet.HostID {
	if ids := o.view.Hosts(); len(ids) > 0 {
		return slices.Collect(slices.Chunk(ids, hostsPerStep))
	}
	return [][]fleet.HostID{nil}
}

// registered returns the keys of o.hosts, without a pass over that map.
func (o *owner) registered() []fleet.HostID {
	return slices.AppendSeq(slices.Clip(o.view.Hosts()), maps.Keys(o.view.Revoked))
}

// walkRegistered visits the enrolled and the revoked hosts, whatever the context's scope.
func (s *Server) walkRegistered(ctx context.Context, visit func(*host)) error {
	return inSteps(ctx, s, func(o *owner) ([]fleet.HostID, int) { return o.registered(), hostsPerStep }, func(o *owner, id fleet.HostID) {
		if h := o.hosts[id]; h != nil {
			visit(h)
		}
	})
}

// walkForGate is walkRegistered for the input of decisions, which must not wait behind the queries of
// users. After an error, visit may still be running.
func (s *Server) walkForGate(ctx context.Context, visit func(*owner, *host)) error {
	ids, err := ask(ctx, s, func(o *owner) ([]fleet.HostID, error) { return o.registered(), nil })
	for part := range slices.Chunk(ids, hostsPerStep) {
		err = tell(ctx, s, func(o *owner) {
			for _, id := range part {
				if h := o.hosts[id]; h != nil {
					visit(o, h)
				}
			}
		})
		if err != nil {
			break
		}
	}
	return err
}

// walkRollout visits the hosts of a rollout in parts. It visits no more once the rollout has retired.
func (s *Server) walkRollout(ctx context.Context, id string, visit func(view.Roster)) error {
	parts := func(o *owner) (parts []view.Part, perStep int) {
		if x := o.roster(id, s.clock.Now()); x.Rollout != nil {
			parts = x.Parts(hostsPerStep)
		}
		return parts, 1
	}
	return inSteps(ctx, s, parts, func(o *owner, part view.Part) {
		if x := o.roster(id, s.clock.Now()); x.Rollout != nil {
			x.Part = part
			visit(x)
		}
	})
}
