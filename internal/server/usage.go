package server

import (
	"time"

	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// usageIn returns the reading that came with a request for orders, or nil.
func (s *Server) usageIn(id fleet.HostID, request []byte) *wire.Usage {
	var q wire.OrdersRequest
	if len(request) == 0 || wire.Decode(request, &q) != nil || q.Usage == nil { // provenEpoch audits a malformed request
		return nil
	}
	if err := q.Usage.Validate(); err != nil {
		s.recorder.Refused(audit.Entry{Who: audit.HostActor(string(id)), What: "host.report", Target: string(id), Reason: err.Error()})
		return nil
	}
	return q.Usage
}

// noteUsage takes a host's reading, which may be nil. It is neither stored nor logged.
func (o *owner) noteUsage(id fleet.HostID, u *wire.Usage, now time.Time) {
	if seen := o.view.Host(id); seen != nil && u != nil {
		o.meter.Add(seen, u, now)
	}
}

// compareUsage gives the gate the latest comparison of each rollout's resource use.
func (o *owner) compareUsage(now time.Time) {
	_ = o.safely(func() { o.hosts.Nudge(o.meter.Compare(o.state, o.view.Inventory, now)...) }) // a panic is logged, and must not stop rollouts
}
