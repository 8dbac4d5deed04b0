package state

import (
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// noteRestarts adds the restarts of a move to its rollout, before the hosts move. Those of a revert do not count.
func noteRestarts(r *rollout.Rollout, m Move, hosts []*Host) {
	var forward []fleet.HostID
	for i, h := range hosts {
		if h.Act != nil && !h.Act.WayBack {
			forward = append(forward, m.Hosts[i])
		}
	}
	r.NoteRestarts(forward, *m.Restarts, m.To == rollout.Soaking)
}
