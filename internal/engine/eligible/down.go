package eligible

import (
	"slices"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// StillDown reports whether a host that an order has broken is not known to be repaired. Both may be nil.
func StillDown(seen *inventory.HostStatus, h *state.Host) bool {
	if seen == nil || h == nil || h.DownAt == 0 {
		return false
	}
	// An agent reports no symptom while it repeats its checks, or after a later order.
	laterOrder := h.Phase.Acting() && h.Generation > h.DownAt+1 // calling the first off takes one generation
	stillDrained := seen.Report.Out && !laterOrder
	return seen.Report.Down.Symptom != "" || stillDrained
}

// Unrepaired returns the hosts that a rollout has left down, unless an operator has accepted that by
// resuming the rollout, or by releasing or revoking the host. Other hosts may have the same fault.
func Unrepaired(s *state.State, v *inventory.Inventory, r *rollout.Rollout) (down []fleet.HostID) {
	for _, f := range r.UnacceptedDown() {
		h := s.Decided(f.Host)
		if StillDown(v.Host(f.Host), h) && h.ReleasedAt != h.DownAt && !slices.Contains(down, f.Host) {
			down = append(down, f.Host)
		}
	}
	return down
}

// StopsRevert returns the hosts that the revert of a rollout has broken, if they keep it from healthy hosts.
// One host cannot stop the gate's revert, because that would let it keep a harmful change on all others.
func StopsRevert(s *state.State, v *inventory.Inventory, r *rollout.Rollout) []fleet.HostID {
	broken := slices.DeleteFunc(Unrepaired(s, v, r), func(id fleet.HostID) bool { return !slices.Contains(r.DownByRevert, id) })
	for _, f := range r.Back.Broke {
		h := s.Decided(f.Host)
		unrepaired := v.Host(f.Host) != nil && h != nil && h.FailedRevert != nil
		if unrepaired && !slices.Contains(broken, f.Host) {
			broken = append(broken, f.Host)
		}
	}
	if r.StoppedBy != "" && len(broken) < gate.RevertHosts {
		return nil
	}
	return broken
}

// RevertStopped reports whether the revert of a rollout starts no healthy host, because it is paused or has broken some.
func RevertStopped(s *state.State, v *inventory.Inventory, r *rollout.Rollout) bool {
	return r.TakesBack() && (r.Back.Paused != "" || len(StopsRevert(s, v, r)) > 0)
}
