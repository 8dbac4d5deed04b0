package loop

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/contact"
	"github.com/afloat-project/afloat/internal/server/scope"
)

// HostsPerStep is how many hosts one query of the event loop visits, which takes a few milliseconds.
const HostsPerStep = 1000

// Walk visits the hosts in the context's scope, in the order of their IDs. Between its steps the event loop serves others, so
// hosts that join or are revoked meanwhile may be left out.
func (r Reader) Walk(ctx context.Context, visit func(*Fleet, *contact.Host)) error {
	sc := scope.Of(ctx)
	return InSteps(ctx, r, func(f *Fleet) ([]fleet.HostID, int) { return f.Inventory.Hosts(), HostsPerStep }, func(f *Fleet, id fleet.HostID) {
		if h := f.Hosts.Host(id); h.In(sc) && h.Enrolled() {
			visit(f, h)
		}
	})
}

// InSteps visits the items that list returns, with one query for each perStep of them. The items must never change.
func InSteps[T any](ctx context.Context, r Reader, list func(*Fleet) (items []T, perStep int), visit func(*Fleet, T)) error {
	return StepWhile(ctx, r, list, func(f *Fleet, item T) bool {
		visit(f, item)
		return true
	})
}

// StepWhile is InSteps until visit returns false.
func StepWhile[T any](ctx context.Context, r Reader, list func(*Fleet) (items []T, perStep int), visit func(*Fleet, T) (more bool)) error {
	var stepping sync.Mutex
	defer stepping.Lock() // a canceled query may still be on the event loop, and must not visit after the return
	var rest []T
	for perStep := 0; perStep == 0 || len(rest) > 0; {
		_, err := Look(ctx, r, func(f *Fleet) (struct{}, error) {
			if !stepping.TryLock() {
				return struct{}{}, nil
			}
			defer stepping.Unlock()
			if perStep == 0 {
				rest, perStep = list(f)
			}
			step := rest[:min(perStep, len(rest))]
			rest = rest[len(step):]
			for _, item := range step {
				if !visit(f, item) {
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
func (r Reader) InspectHosts(ctx context.Context, query func(*state.State, *inventory.Inventory, []fleet.HostID, time.Time)) error {
	return r.WalkParts(ctx, func(f *Fleet, ids []fleet.HostID) { query(f.State, f.Inventory, ids, r.box.clock.Now()) })
}

// WalkParts visits the parts of the hosts in the context's scope.
func (r Reader) WalkParts(ctx context.Context, visit func(*Fleet, []fleet.HostID)) error {
	sc := scope.Of(ctx)
	return r.WalkFleet(ctx, func(f *Fleet, part []fleet.HostID) bool {
		visit(f, f.Hosts.In(sc, part))
		return true
	})
}

// WalkFleet visits the parts of the whole fleet, whatever the context's scope, until visit returns false.
func (r Reader) WalkFleet(ctx context.Context, visit func(*Fleet, []fleet.HostID) (more bool)) error {
	return StepWhile(ctx, r, func(f *Fleet) ([][]fleet.HostID, int) { return f.Parts(), 1 }, visit)
}

// WalkRegistered visits the enrolled and the revoked hosts, whatever the context's scope.
func (r Reader) WalkRegistered(ctx context.Context, visit func(*contact.Host)) error {
	return InSteps(ctx, r, func(f *Fleet) ([]fleet.HostID, int) { return f.Hosts.Registered(), HostsPerStep }, func(f *Fleet, id fleet.HostID) {
		if h := f.Hosts.Host(id); h != nil {
			visit(h)
		}
	})
}

// WalkForGate is WalkRegistered for the input of decisions, which must not wait behind the queries of
// users. After an error, visit may still be running.
func (r Reader) WalkForGate(ctx context.Context, visit func(*Fleet, *contact.Host)) error {
	ids, err := Ask(ctx, r, func(f *Fleet) ([]fleet.HostID, error) { return f.Hosts.Registered(), nil })
	for part := range slices.Chunk(ids, HostsPerStep) {
		_, err = Ask(ctx, r, func(f *Fleet) (none struct{}, _ error) {
			for _, id := range part {
				if h := f.Hosts.Host(id); h != nil {
					visit(f, h)
				}
			}
			return none, nil
		})
		if err != nil {
			break
		}
	}
	return err
}

// Inspect runs a query in the event loop. It must change and keep nothing. After an error, it may still be running.
func (r Reader) Inspect(ctx context.Context, query func(*state.State, *inventory.Inventory, time.Time)) error {
	_, err := Look(ctx, r, func(f *Fleet) (struct{}, error) {
		query(f.State, f.Inventory, r.box.clock.Now())
		return struct{}{}, nil
	})
	return err
}
