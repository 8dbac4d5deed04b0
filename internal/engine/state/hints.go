package state

import (
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// holdPause is how long no other version of a held package is held. A client that forges a hint for
// each version could otherwise keep the fleet behind for good.
const holdPause = 7 * 24 * time.Hour

func (s *State) applyHint(r *rollout.Rollout, e UpdateEvent) error {
	if e.Hint == nil || r.SetHint(*e.Hint) != nil {
		return fmt.Errorf("update event %q in rollout %s: %w", e.Kind, r.ID, rollout.ErrIllegal)
	}
	if e.Kind != HintNoted {
		s.invalidatePlans()
	}
	return nil
}

// HintsBind reports whether the hints of a rollout count for r. Those of a limited key's hosts count only for its own run.
func HintsBind(of, r *rollout.Rollout) bool {
	return !of.Limited || of.ID == r.ID || of.ID == r.Retry.Of
}

// IgnoresHints reports whether no hint holds the updates of a rollout: it is in a hurry, or an operator has resumed its run.
func (s *State) IgnoresHints(r *rollout.Rollout) bool {
	parent := s.rollouts[r.Retry.Of]
	resumed := r.Passes(gate.RuleHint) || parent != nil && parent.Passes(gate.RuleHint)
	return resumed || r.Policy.Haste() > 0
}

// HeldByHints returns the updates that a rollout gives to no further host for now, each with its hint. The caller must not change those.
func (s *State) HeldByHints(r *rollout.Rollout) (held map[packages.Release]*rollout.Hint) {
	if len(r.Sets) == 0 || s.IgnoresHints(r) {
		return nil
	}
	for _, id := range s.RolloutIDs {
		of := s.rollouts[id]
		for i := range of.Hints {
			if !of.Hints[i].Holds() || !HintsBind(of, r) {
				continue
			}
			if held == nil {
				held = map[packages.Release]*rollout.Hint{}
			}
			for _, release := range of.Hints[i].Held {
				held[release] = &of.Hints[i]
			}
		}
	}
	return held
}

// WasHeld reports whether a hint has held an update already, or recently another version of it.
func (s *State) WasHeld(r *rollout.Rollout, release packages.Release, now time.Time) bool {
	for _, id := range s.RolloutIDs {
		of := s.rollouts[id]
		for _, x := range of.Hints {
			otherVersion := now.Before(x.Until.Add(holdPause)) && hasSource(x.Held, release.Source())
			if HintsBind(of, r) && (otherVersion || slices.Contains(x.Held, release)) {
				return true
			}
		}
	}
	return false
}
