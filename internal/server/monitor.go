package server

import (
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// monitorOf returns the checks that a host runs between changes, and whether it is asked to.
func (o *owner) monitorOf(h *host) (wire.HealthChecks, bool) {
	limits := o.state.Limits()
	checks, asked := o.state.ControlChecks(h.reg.Host)
	if !policy.InQuorum(limits, h.status.Labels) {
		return checks, asked
	}
	return policy.QuorumChecks(limits, h.status.Labels).With(checks), true
}

// monitorOrder returns Orders.Monitor for a host.
func (o *owner) monitorOrder(h *host) (*wire.Signed, error) {
	checks, asked := o.monitorOf(h)
	if !asked {
		return nil, nil
	}
	signed, err := wire.Sign(o.orderKey(), wire.ContextMonitor, wire.Monitor{Host: h.reg.Host, Checks: checks})
	return &signed, err
}

// Monitor returns the checks of Orders.Monitor, and whether a host has such an order.
func (l Link) Monitor(id fleet.HostID) (wire.HealthChecks, bool) {
	if l.o.view.Host(id) == nil {
		return nil, false
	}
	return l.o.monitorOf(l.o.hosts[id])
}
