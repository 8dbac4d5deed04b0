package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/contact"
)

// onOrders answers a host that asks what it should be.
func (s *Server) onOrders(ctx context.Context, id fleet.HostID, m *nats.Msg) {
	now, protocol := s.clock.Now(), wire.Speaks(m.Header.Get(wire.HeaderProtocol))
	proven, usage := s.provenEpoch(ctx, id, m.Data), s.usageIn(id, m.Data)
	keys, fallback := s.identity.Keys(), wantsFallback(m.Data)
	orders, err := s.ordersOf(ctx, id, protocol, func(o *owner) (wire.Orders, error) {
		o.prove(proven)
		o.noteUsage(id, usage, now)
		if o.hosts.Host(id) == nil {
			return wire.Orders{}, o.unknown(id, "", now)
		}
		current := o.hosts.Asked(id, contact.SessionOf(id, m.Reply), now)
		o.hosts.Host(id).Status().FallsBack = fallback
		orders, err := o.orders(id, protocol, now)
		if fallback && err == nil {
			orders.Fallback = o.fallbackOf(id)
			orders.Fallback.Turn = o.hosts.FallbackTurn(id, now)
		}
		if !current { // it may be a copy of the host
			orders.Permit = nil
		}
		return orders, err
	})
	if errors.Is(err, errUnknownHost) {
		s.deferUnknown(id, m)
		return
	}
	if err != nil {
		s.log.Warn("cannot prepare the host's desired state", "host", id, "err", err)
		return
	}
	// These hold during a stop too. Otherwise an agent announces its lists in another form, which the server must fetch.
	orders.Origins, orders.Binaries = true, true
	s.adaptKeys(&orders, m.Header.Get(wire.HeaderOrderKey), keys)
	orders.Crowded = orders.Permit == nil && s.topology.Crowded(m.Reply, orders.Servers) // a host at work stays
	data, err := json.Marshal(wire.For(protocol, orders))
	if err != nil {
		s.log.Error("cannot prepare the host's desired state", "host", id, "err", err)
		return
	}
	if err := answer(m, data); err != nil {
		s.log.Debug("cannot send the host its desired state", "host", id, "err", err)
	}
}

// unknownWait is how long a host that was never told anything waits for the
// owner while everything is stopped.
const unknownWait = 250 * time.Millisecond

// ordersOf is what the owner says. While everything is stopped it is not asked:
// it may hang with the store, and a stop must reach the hosts all the same.
func (s *Server) ordersOf(ctx context.Context, id fleet.HostID, protocol int, says func(*owner) (wire.Orders, error)) (wire.Orders, error) {
	running := s.brake.While()
	if running.Err() == nil {
		orders, err := ask(running, s, says)
		if running.Err() == nil {
			return orders, err
		}
	}
	if d, known := s.brake.Halted(id); known {
		d.Epoch = max(d.Epoch, s.lease.Epoch())
		signed, err := wire.Sign(s.identity.OrdersKey(), wire.ContextDesired, wire.For(protocol, d))
		return wire.Orders{Desired: signed}, err
	}
	ctx, cancel := context.WithTimeout(ctx, unknownWait)
	defer cancel()
	return ask(ctx, s, says)
}

// answer responds to a host, and says which protocol this server speaks.
func answer(m *nats.Msg, data []byte) error {
	return m.RespondMsg(&nats.Msg{Header: nats.Header{wire.HeaderProtocol: {strconv.Itoa(wire.Protocol)}}, Data: data})
}

// orders signs what one host, which speaks that protocol, should be, as the
// acknowledged state says it.
func (o *owner) orders(id fleet.HostID, protocol int, now time.Time) (wire.Orders, error) {
	h := o.hosts.Host(id)
	if h == nil || !h.Enrolled() {
		return wire.Orders{}, fmt.Errorf("unknown host %s", id)
	}
	o.hosts.NoteSeen(h, now)
	d := o.Desired(h)
	unverifiable := eligible.PredatesRotation(o.view.Inventory, &h.Status().Report, protocol, d.Live) && o.state.UnderWay(o.state.Decided(id))
	if unverifiable || protocol < o.view.Catalog[d.Live].Manifest.MinProtocol() { // the agent was downgraded after its admission
		d.Live, d.Mode = "", fleet.ModeObserve
	}
	if protocol < wire.ChecksProtocol && d.NeedsChecks() && o.state.Decided(id).Phase.Acting() { // it would ignore them
		d.Mode = fleet.ModeObserve
	}
	o.server.brake.Note(o.view.Host(id).Name, d)
	signed, err := wire.Sign(o.orderKey(), wire.ContextDesired, wire.For(protocol, d))
	if err != nil {
		return wire.Orders{}, err
	}
	monitor, err := o.monitorOrder(h)
	if err != nil {
		return wire.Orders{}, err
	}
	var permit *wire.Signed
	if o.MayLeave(d) && o.Permitted(d.Rollout, id) {
		permit, err = o.permit(d.Rollout, now)
	}
	return wire.Orders{Desired: signed, Permit: permit, Monitor: monitor, Lists: o.shelf.Offered(protocol), Console: o.server.kernels.For(id), Watch: o.watches(id), Measure: o.meter.Order(id), Check: h.PendingCheck(), Refresh: o.refreshOrder(id, now),
		Enrollment: o.recordDigest(h), Shared: h.Status().Shared, History: o.server.History.Stored(id),
		Packages: o.state.PackageSet(id), Upcoming: o.upcomingSet(id), Updates: o.view.Updates.Request(id, now), Installed: o.view.Updates.RequestInstalled(id, now), Spread: o.server.ReconnectSpread(len(o.view.ByID)), Servers: o.server.topology.Others(h.Status().Labels), Modules: o.hosts.LacksModules(h, now)}, err
}

// upcomingSet returns the set that a host should download ahead, or nil. A message has room for only one set.
func (o *owner) upcomingSet(id fleet.HostID) *packages.Set {
	if o.state.PackageSet(id) != nil {
		return nil
	}
	return o.upcoming.Sets[id]
}

// watches says whether a host finds out what keeps its kernel busy: one in a hundred does, and
// three or so of a small fleet.
func (o *owner) watches(id fleet.HostID) bool {
	const few, share = 3, 0.01
	return float64(plan.Order("watch", id))/math.MaxUint64 < max(share, few/float64(o.hosts.Len()))
}

func (o *owner) recordDigest(h *contact.Host) string {
	return o.hosts.RecordDigest(h, o.server.identity.Keys().Newest().OrderKey)
}

// MayLeave implements loop.Server.
func (o *owner) MayLeave(d wire.Desired) bool { return o.server.MayLeave(d) }
