package state

import (
	"time"

	"github.com/afloat-project/afloat/internal/engine/rollout"
)

// A host soaks until its wave ends, which windows, a hold or a pause can delay for weeks. So that
// it still gets fixes, its rollout shares it lingerAfter its own soak. Time is counted in whole
// steps, because each step rebuilds the planners.
const (
	lingerAfter = 24 * time.Hour
	lingerStep  = 6 * time.Hour
)

// Lingering changes whenever Shares may change for a host that has not moved.
type Lingering struct {
	// Next is when it changes with time alone, in Unix seconds, or 0.
	Next    int64
	stopped int
}

// Lingering returns the zero value unless a wave has been open for long enough to share a host soon.
func (s *State) Lingering(now time.Time) (l Lingering) {
	for _, id := range s.RolloutIDs {
		r := s.rollouts[id]
		w, opened := r.Current()
		if !opened || !mayShare(r) || r.Taken(w) == 0 || now.Sub(r.Waves[w].Opened) < lingerAfter {
			continue
		}
		l.Next = now.Truncate(lingerStep).Add(lingerStep).Unix()
		if r.Stopped() {
			l.stopped++
		}
	}
	return l
}

// mayShare excludes package rollouts, whose runs queue behind each other or replace each other.
func mayShare(r *rollout.Rollout) bool { return len(r.Sets) == 0 && !r.Phase.Ending() }

// Shares reports whether a host may get fixes from other rollouts, although its wave has not ended.
func (s *State) Shares(h *Host, now time.Time) bool {
	r := s.soaksIn(h)
	return r != nil && s.KeptForRevert(h) == nil && now.Truncate(lingerStep).Sub(h.Applied) >= r.Policy.Waves[h.Wave].Soak+lingerAfter
}

// KeptForRevert returns the held or paused rollout that does not share a host, or nil.
// The revert of its action would not reach a host that another rollout has taken.
func (s *State) KeptForRevert(h *Host) *rollout.Rollout {
	if r := s.soaksIn(h); r != nil && r.Stopped() && h.Act != nil && h.Act.Reversible() {
		return r
	}
	return nil
}

func (s *State) soaksIn(h *Host) *rollout.Rollout {
	if r := s.rollouts[h.Rollout]; r != nil && mayShare(r) && r.HostPhase(h.Phase, h.Wave) == rollout.Soaking {
		return r
	}
	return nil
}
