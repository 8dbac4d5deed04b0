package state

import (
	"fmt"

	"github.com/afloat-project/afloat/internal/engine/rollout"
)

// applyOwnBlock counts the updates that a host has blocked by itself, without a rollout, as failed there.
func (s *State) applyOwnBlock(r *rollout.Rollout, e UpdateEvent, rec Record) error {
	if e.Outcome == nil {
		return fmt.Errorf("own block of host %s in rollout %s: %w", e.Host, r.ID, rollout.ErrIllegal)
	}
	retry := r.Retry.At // only the host's administrator can have it tried again
	s.noteFindings(r, e.Host, e.Outcome, rec)
	r.Retry.At = retry
	for _, f := range e.Outcome.Findings {
		for _, release := range f.Releases {
			if x := s.hosts[e.Host].Rejection(release); x != nil {
				x.Own = true
			}
		}
	}
	return nil
}

// endOwnBlock forgets a block that the host no longer reports. Its claim stands until a canary passes.
func (s *State) endOwnBlock(e UpdateEvent) {
	h := s.host(e.Host)
	h.Rejected = without(h.Rejected, func(x Rejection) bool { return x.Own && x.Release == e.Release })
}
