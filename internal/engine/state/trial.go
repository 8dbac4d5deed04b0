package state

import (
	"time"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

// try notes that a host is told to run a live patch. In the waves of a rollout that needs
// no more. When the waves are over, the first host is the canary of those that come later,
// until the first wave's soak has passed.
func (s *State) try(r *rollout.Rollout, d bundle.Digest, at time.Time) {
	if _, known := s.Trials[d]; known || d == "" {
		return
	}
	s.Trials[d] = time.Time{}
	if r.Phase == rollout.PhaseComplete {
		s.Trials[d] = at.Add(r.Policy.Waves[0].Soak)
	}
}

// Tries says that a host of the rollout is, or was, the first that ran its live patch.
func (s *State) Tries(r *rollout.Rollout, h *Host) bool {
	until := s.Trials[h.Live]
	return !until.IsZero() && until.Equal(h.Started.Add(r.Policy.Waves[0].Soak))
}

// TrialsOver is how many canaries of late hosts there were, and how many are through.
func (s *State) TrialsOver(at time.Time) (all, over int) {
	for _, until := range s.Trials {
		if !until.IsZero() {
			all++
		}
		if !until.IsZero() && !until.After(at) {
			over++
		}
	}
	return all, over
}
