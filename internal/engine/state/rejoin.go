package state

import (
	"fmt"
	"slices"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// rejoin counts a host in the rollout again that it has left with its updates, so that verdicts and reverts reach it.
func (s *State) rejoin(r *rollout.Rollout, id fleet.HostID, rec Record) error {
	h := s.host(id)
	x := h.Departed
	if x == nil || x.Rollout != r.ID {
		return fmt.Errorf("host %s has not left rollout %s: %w", id, r.ID, rollout.ErrIllegal)
	}
	h.Departed = nil
	updatedSince := len(h.Installs) > 0 && s.Newer(s.rollouts[h.Installs[len(h.Installs)-1].Rollout], r)
	if h.In(r.ID).Admitted() || updatedSince {
		return nil
	}
	r.Advance(rec.At)
	for _, step := range [][2]rollout.HostPhase{{rollout.Waiting, rollout.Admitted}, {rollout.Admitted, rollout.Soaking}} {
		if err := r.Step(rollout.Move{Wave: x.Wave, From: step[0], To: step[1], N: 1, At: rec.At}); err != nil {
			return err
		}
	}
	h.Generation++
	h.setInstall(*x)
	h.Earlier = append(slices.Clip(h.Earlier), Admission{Rollout: r.ID, At: r.Started, Left: rollout.Soaking, Wave: x.Wave, Finished: rec.At.Unix()})

	for _, release := range x.Pick.In(r.AllSets()).Releases() {
		if bad, ruled := s.Ruled(r, release); ruled && withdraws(bad.Ruling) && !Undone(r) {
			s.withdrawProven(r, release, bad.Ruling, rec.At)
		}
	}
	whole := r.Phase == rollout.PhaseReverted
	hasWithdrawn := !Undone(r) && len(h.WithdrawnOf(r, x.Pick)) > 0
	if whole || hasWithdrawn {
		s.orderUndo(r, id, whole)
	}
	s.invalidatePlans()
	return nil
}
