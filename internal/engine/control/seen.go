package control

import (
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// seenOf returns what a host has seen to work, if a move ends an order whose updates it keeps. h may be nil.
func seenOf(h *state.Host, report *wire.Report, m *state.Move) *rollout.Seen {
	if h == nil || h.Act == nil || !endsOrder(h, m) {
		return nil
	}
	installed := m.To == rollout.Soaking && h.Act.Action == wire.ActionPackages && !h.Act.WayBack
	if !installed {
		return nil
	}
	reported := report.Seen
	if reported != nil && reported.Nonce != h.Act.Nonce {
		reported = nil
	}
	return new(rollout.SeenOn(reported))
}
