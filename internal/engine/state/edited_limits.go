package state

import (
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
)

// RunsOf reports whether a stored policy has started a rollout, or the one whose reboots it pays.
func (s *State) RunsOf(r *rollout.Rollout, name string) bool {
	if parent := s.rollouts[r.Of]; parent != nil {
		r = parent
	}
	followsItsFeed := r.Feed != nil && r.Feed.Policy == name
	named := r.Policy.Name == name || followsItsFeed
	return named && (r.Origin == rollout.OriginPolicy || r.Origin == "")
}

// Outdated returns the rollouts of a stored policy that may still change hosts, and have other limits than its text.
func (s *State) Outdated(name, text string) (all []*rollout.Rollout) {
	edited, err := policy.ReadStored(text)
	if err != nil {
		return nil
	}
	for _, r := range s.Rollouts() {
		finished := r.Phase == rollout.PhaseReverted && !r.TakesBack()
		if !finished && s.RunsOf(r, name) && !r.Policy.SameLimits(r.Policy.WithLimitsOf(edited)) {
			all = append(all, r)
		}
	}
	return all
}

func (s *State) applyEditedLimits(name string) error {
	p := s.Standing[name]
	if p == nil {
		return rollout.ErrIllegal
	}
	s.invalidatePlans()
	for _, r := range s.Outdated(name, p.Text) {
		if err := r.TakeLimits(p.Text); err != nil {
			return err
		}
	}
	return nil
}
