package server

import (
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/contact"
)

// Desired is what one host should be, unsigned: what the acknowledged state
// says, with this leader's epoch. A host whose withdrawn bundle is still what
// it settled on is told to take it off by control, not here.
func (o *owner) Desired(h *contact.Host) wire.Desired {
	d := o.state.Desired(h.ID())
	d.Epoch, d.Mode, d.Withdrawn = o.epoch, h.Registration().Mode, o.shelf.WithdrawnFor(h.Status().Report.Kernel.BuildID)
	d.Lift = eligible.Lift(o.state, o.view.Inventory, h.Status().Report)
	if o.server.Stopped() != nil || h.Status().Shared {
		d.Mode = fleet.ModeObserve
	}
	// The agent was downgraded after its admission. It only observes until control has called the action off.
	if seen := o.view.Host(h.ID()); seen != nil && seen.CannotRead(d.Action) {
		d.Order(d.Action, "", "")
		d.Action, d.Acted, d.Mode = wire.ActionLive, false, fleet.ModeObserve
	}
	return d
}
