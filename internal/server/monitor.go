package server

import (
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/contact"
)

// monitorOf returns the checks that a host runs between changes, and whether it is asked to.
func (o *owner) monitorOf(h *contact.Host) (wire.HealthChecks, bool) {
	limits := o.state.Limits()
	checks, asked := o.state.ControlChecks(h.ID())
	if !policy.InQuorum(limits, h.Status().Labels) {
		return checks, asked
	}
	return policy.QuorumChecks(limits, h.Status().Labels).With(checks), true
}

// monitorOrder returns Orders.Monitor for a host.
func (o *owner) monitorOrder(h *contact.Host) (*wire.Signed, error) {
	checks, asked := o.monitorOf(h)
	if !asked {
		return nil, nil
	}
	signed, err := wire.Sign(o.orderKey(), wire.ContextMonitor, wire.Monitor{Host: h.ID(), Checks: checks})
	return &signed, err
}

// Monitor returns the checks of Orders.Monitor, and whether a host has such an order.
func (l Link) Monitor(id fleet.HostID) (wire.HealthChecks, bool) {
	if l.o.view.Host(id) == nil {
		return nil, false
	}
	return l.o.monitorOf(l.o.hosts.Host(id))
}
