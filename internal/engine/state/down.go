package state

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/rollout"
)

// noteDown applies a HostDown event.
func (s *State) noteDown(e UpdateEvent, at time.Time) error {
	return s.with(e.Rollout, func(r *rollout.Rollout) error {
		h := s.host(e.Host)
		h.DownAt = h.Generation
		r.Down = append(slices.Clip(r.Down), gate.Failure{Host: e.Host, Reason: e.Reason})
		r.Stirred = at // the gate does not look at a rollout that rests
		return nil
	})
}
