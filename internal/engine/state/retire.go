package state

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Rests says that a complete rollout has nothing to decide until it gets another
// host, or one crashes that has its target: the time in which its cap watches is
// over, and so are the reboots that it owes. It costs a turn next to nothing, and
// counts no exposure: that is made up for when it wakes.
func (s *State) Rests(r *rollout.Rollout, at time.Time) bool {
	if r.Phase != rollout.PhaseComplete || r.Hold.Rule != "" || at.Before(WatchedUntil(r)) || r.AnyActing() {
		return false
	}
	if r.Policy.Debt.Reboot == 0 || r.Policy.DebtIsScheduled() {
		return true
	}
	p := s.RebootsOf(r.ID)
	return p != nil && s.Settled(p, at)
}

// Settled says that nothing follows of a rollout any more.
func (s *State) Settled(r *rollout.Rollout, at time.Time) bool {
	return r.Phase.Over() && !r.AnyActing() && !at.Before(WatchedUntil(r)) || s.Rests(r, at)
}

// WatchedUntil is until when what its last hosts do is held against a rollout.
func WatchedUntil(r *rollout.Rollout) time.Time {
	return Later(r.Stirred, r.Since).Add(r.Policy.Gate.Crashes.Cap.Within)
}

// packagesKept is how long a settled rollout can be reverted at least. For packages it is also the limit.
const packagesKept = 14 * 24 * time.Hour

// ExpiresAt returns when a settled rollout retires although hosts have its changes, because the
// versions or needs that it acted on are out of date. It returns the zero time for other rollouts.
func ExpiresAt(r *rollout.Rollout) time.Time {
	if r.Policy.Target.PerHost() && len(r.Booted) == 0 {
		return WatchedUntil(r)
	}
	if len(r.Sets) == 0 && !r.Policy.Target.PerHost() {
		return time.Time{}
	}
	return KeptUntil(r)
}

// KeptUntil returns until when a rollout stays at least, if hosts have a change of it that can be reverted.
func KeptUntil(r *rollout.Rollout) time.Time { return WatchedUntil(r).Add(packagesKept) }

// RevertibleUntil returns until when hosts keep what they need to undo a complete package rollout.
func RevertibleUntil(r *rollout.Rollout) time.Time { return r.WatchedUntil().Add(packagesKept) }

// Successor returns the next run of a package rollout's policy that selects a host with these labels, or nil.
// A run that is held, paused or reverted does not count: hosts need what the one before it has proven.
func (s *State) Successor(r *rollout.Rollout, labels fleet.Labels) *rollout.Rollout {
	return s.successor(r, func(later *rollout.Rollout) bool { return later.Policy.Select.Matches(labels) })
}

func (s *State) successor(r *rollout.Rollout, fits func(*rollout.Rollout) bool) *rollout.Rollout {
	at := slices.Index(s.RolloutIDs, r.ID)
	if at < 0 { // a draft
		return nil
	}
	for _, id := range s.RolloutIDs[at+1:] {
		if later := s.rollouts[id]; later.Continues(r) && !later.Stopped() && later.Phase != rollout.PhaseReverting && later.Phase != rollout.PhaseReverted && fits(later) {
			return later
		}
	}
	return nil
}

// ServesLateHosts reports whether a rollout is the last good run of an active stored policy. It stays
// beyond ExpiresAt, because new hosts get the policy's proven updates from it.
func (s *State) ServesLateHosts(r *rollout.Rollout) bool {
	p := s.Standing[r.Policy.Name]
	if p == nil || p.Suspended != "" || len(r.Sets) == 0 || r.Phase != rollout.PhaseComplete {
		return false
	}
	last := s.rollouts[p.Rollout]
	return (last == nil || last.Continues(r)) && s.successor(r, func(*rollout.Rollout) bool { return true }) == nil
}

// applyRetire takes a rollout out of the State. Hosts that are enrolled no more
// may have been left in it. What hosts crashed with stays out: nobody has let it pass.
func (s *State) applyRetire(id string, rec Record) error {
	r := s.rollouts[id]
	if rec.Version > 2 && r != nil && Suspect(r) {
		s.fleetBlocks().keepOut(r, Bad{Rollout: id, Reason: fleet.Count(len(r.Struck())) + " crashed after the change, and the rollout was aborted", At: r.Since}, "", nil, rec.Version)
	}
	if r != nil {
		for host, whole := range r.Undoing {
			s.hosts[host].expireUndo(r, whole, rec.At)
		}
	}
	delete(s.rollouts, id)
	delete(s.invalidated.rollouts, id)
	s.RolloutIDs = slices.DeleteFunc(s.RolloutIDs, func(x string) bool { return x == id })
	expired := r != nil && (len(r.Sets) > 0 || r.Policy.Target.PerHost())
	if expired {
		s.invalidatePlans() // plans that refer to it are made anew
	}
	for host, h := range s.hosts {
		if h.Trouble != nil && h.Trouble.Rollout == id {
			s.setTrouble(host, h, nil)
		}
		if h.Rollout == id {
			h.Rollout, h.Phase, h.Wave, h.Reason = "", "", 0, ""
			if expired { // it retires while hosts are in it: see ExpiresAt
				h.Generation, h.Act = h.Generation+1, nil
			}
		}
		h.dropInstall(id)
		if h.Departed != nil && h.Departed.Rollout == id {
			h.Departed = nil
		}
		h.Withdrawn = without(h.Withdrawn, func(w Withdrawal) bool { return w.Rollout == id })
		if h.Kept != nil && h.Kept.Rollout == id {
			h.Kept = nil
		}
		if h.Before != nil && h.Before.Rollout == id {
			h.Before = nil
		}
	}
	return nil
}

// KeepsPatch reports whether the gate still watches an aborted rollout, and may revert it: hosts have
// its live patch, or any change of a rollout that was only superseded.
func KeepsPatch(r *rollout.Rollout) bool {
	watched := r.Policy.Target.Action == policy.Live || r.StoredCode == rollout.CodeSuperseded
	return r.Phase == rollout.PhaseAborted && watched && r.Exposure.Running() > 0
}

// Guarded are the rollouts that the gate looks after, oldest first.
func (s *State) Guarded() []*rollout.Rollout {
	return slices.DeleteFunc(s.Rollouts(), func(r *rollout.Rollout) bool { return r.Phase.Over() && !KeepsPatch(r) })
}
