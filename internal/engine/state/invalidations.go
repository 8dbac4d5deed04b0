package state

import (
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// invalidations tell the index what a record has outdated: one host, the plans of one rollout, or
// everything. They are not stored.
type invalidations struct {
	hosts    []HostChange
	rollouts map[string]int
	all      int
}

// HostChange is a host that a record was about, as it is now.
type HostChange struct {
	ID   fleet.HostID
	Host *Host
}

func (s *State) invalidateHost(id fleet.HostID, h *Host) {
	s.invalidated.hosts = append(s.invalidated.hosts, HostChange{id, h})
}

// invalidateRollout is for a change that concerns every host, but only in one rollout.
func (s *State) invalidateRollout(r *rollout.Rollout) {
	if s.invalidated.rollouts == nil {
		s.invalidated.rollouts = map[string]int{}
	}
	s.invalidated.rollouts[r.ID]++
}

// invalidatePlans is for a change that may concern every host in every rollout, such as a block or a proof.
func (s *State) invalidatePlans() { s.invalidated.all++ }

// TakeChanges returns the hosts that records were about since its last call.
func (s *State) TakeChanges() []HostChange {
	out := s.invalidated.hosts
	s.invalidated.hosts = nil
	return out
}

// Revision changes whenever the plans of one rollout have to be made again.
func (s *State) Revision(r *rollout.Rollout) int { return s.invalidated.rollouts[r.ID] }

// Basis changes whenever all plans have to be made again.
type Basis struct {
	badBundles, badTargets, rollouts, invalidations, requiring, canaries, abortedCrashes int
	stopped                                                                              string
}

// Basis returns the current one. Counts suffice: blocks only grow unless the plans are invalidated, and the
// rollouts that require a boot only become fewer unless there is a new one.
func (s *State) Basis() Basis {
	return Basis{len(s.BadBundles), len(s.BadTargets), s.Begun, s.invalidated.all, len(s.RequireBoot()), s.activeCanaries(), s.abortedCrashes(), s.stoppedIDs()}
}
