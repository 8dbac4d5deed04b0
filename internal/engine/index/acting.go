package index

import (
	"slices"

	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// MayBeActing returns, in the order of their IDs, at least those hosts that a rollout is changing.
// It returns all hosts while the index is behind the state. The caller must not change the result.
func (v *View) MayBeActing(s *state.State) (ids []fleet.HostID) {
	m := v.index
	if m == nil || m.state != s || m.seq != s.Seq() || m.at.IsZero() {
		return v.Hosts()
	}
	for i := range m.Hosts {
		if m.Hosts[i].Acting {
			ids = append(ids, m.Hosts[i].Status.ID)
		}
	}
	slices.Sort(ids)
	return ids
}
