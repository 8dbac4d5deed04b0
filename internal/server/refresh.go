package server

import (
	"time"

	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// refreshNotice is how near its turn must be for a host to be woken. The others ask for orders by themselves before it.
const refreshNotice = 2 * time.Minute

func (o *owner) refreshOrder(id fleet.HostID, now time.Time) wire.RefreshOrder {
	return command.RefreshOrder(o.state, o.view.Host(id), now)
}

// nudgeForRefresh wakes the first hosts of the refresh that a record requests, if any.
func (o *owner) nudgeForRefresh(r state.Record) {
	if _, ok := r.Command.RequestedRefresh(); !ok {
		return
	}
	for id := range o.hosts.All() {
		if order := o.refreshOrder(id, r.At); order.ID != 0 && order.After < refreshNotice {
			o.hosts.Nudge(id)
		}
	}
}
