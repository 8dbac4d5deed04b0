package state

import (
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/rollout"
)

// mayEndStuckHold reports whether a host keeps its permit although its rollout is held for stuck hosts.
// A host that waited for an obstacle could otherwise never start, and so never end that hold.
// If another host is in the middle of the change, the change may be the cause, and nobody starts.
func mayEndStuckHold(r *rollout.Rollout, h *Host) bool {
	heldForStuckHosts := r != nil && r.Phase != rollout.PhasePaused && r.Hold.Rule == gate.RuleStuck
	if !heldForStuckHosts || !h.Phase.Acting() {
		return false
	}
	others := 0
	for _, phase := range []rollout.HostPhase{rollout.Applying, rollout.Performing, rollout.Verifying, rollout.Warming, rollout.Reverting} {
		others += r.Count(phase)
		if h.Phase == phase {
			others--
		}
	}
	return others == 0 && h.Phase != rollout.Reverting
}
