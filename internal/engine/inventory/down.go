package inventory

import (
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// StillDown reports whether a host that a change has broken is neither revoked nor known to be repaired.
func (v *Inventory) StillDown(id fleet.HostID) bool {
	h := v.Host(id)
	return h != nil && (h.Report.Down.Symptom != "" || h.SaysOut())
}

// StopsRevert returns the hosts for whose repair the revert of a rollout waits. One host cannot stop
// the gate's revert, because that would let it keep a harmful change on all others.
func (v *Inventory) StopsRevert(r *rollout.Rollout) (down []fleet.HostID) {
	for _, id := range r.DownByRevert {
		if v.StillDown(id) {
			down = append(down, id)
		}
	}
	if r.StoppedBy != "" && len(down) < gate.RevertHosts {
		return nil
	}
	return down
}
