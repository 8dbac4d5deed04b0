package state

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// noteDown applies a HostDown event.
func (s *State) noteDown(e UpdateEvent, at time.Time) error {
	return s.with(e.Rollout, func(r *rollout.Rollout) error {
		h := s.host(e.Host)
		h.DownAt = h.Generation
		brokenByRevert := h.Act != nil && h.Act.WayBack && !failedWith(r, e.Host)
		if brokenByRevert && !slices.Contains(r.DownByRevert, e.Host) {
			r.DownByRevert = append(slices.Clip(r.DownByRevert), e.Host)
		}
		r.Down = append(slices.Clip(r.Down), gate.Failure{Host: e.Host, Reason: e.Reason})
		r.Stirred = at // the gate does not look at a rollout that rests
		return nil
	})
}

// failedWith reports whether a host has already failed in a rollout. If a revert does not repair it,
// that is no reason to leave the change on other hosts.
func failedWith(r *rollout.Rollout, id fleet.HostID) bool {
	own := func(f gate.Failure) bool { return f.Host == id }
	failedChecks := r.Undoing[id] || slices.ContainsFunc(r.Unhealthy, own)
	return failedChecks || r.CrashedHost(id) || r.Broke(id)
}
