package control

import (
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// restartsOf returns what an order did to the services, if a move to a phase ends that order. The outcome
// is empty for an update that restarted nothing, and nil if there is nothing to record. h may be nil.
func restartsOf(h *state.Host, report *wire.Report, m *state.Move) *restart.Outcome {
	if h == nil || h.Act == nil || !endsOrder(h, m) {
		return nil
	}
	if r := report.Restarts; r != nil && r.Nonce == h.Act.Nonce && len(r.Outcome.Restart)+len(r.Outcome.Left) > 0 {
		if m.To == rollout.Soaking || len(r.Outcome.Restart) > 0 {
			return &r.Outcome
		}
	}
	installed := m.To == rollout.Soaking && h.Act.Action == wire.ActionPackages && !h.Act.WayBack
	if installed && report.Services != nil && h.Act.Rebooted(report).Way == "" {
		return &restart.Outcome{}
	}
	return nil
}

// endsOrder reports whether a move ends the order that a host is carrying out.
func endsOrder(h *state.Host, m *state.Move) bool {
	return h.Rollout == m.Rollout && h.Phase.Acting() && !m.To.Acting()
}
