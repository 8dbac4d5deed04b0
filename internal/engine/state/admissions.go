package state

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
)

// maxEarlier and oldest bound a host's recent admissions.
const (
	maxEarlier = 8
	oldest     = 31 * 24 * time.Hour
)

// recentAdmissions returns the end of Earlier, which has no gaps.
func (h *Host) recentAdmissions() []Admission {
	recent := h.Earlier
	for len(recent) > 0 && (len(recent) > maxEarlier || h.Started.Sub(recent[0].At) > oldest) {
		recent = recent[1:]
	}
	return recent
}

// remembers decides Rollout.Remembered. Earlier releases dropped the admissions of some kinds.
func remembers(t policy.Target, version int) bool {
	if version == updatesVersion {
		return t.Lasts() && t.Action != policy.Packages
	}
	return version >= partsVersion
}

// trimAdmissions drops the admissions that are neither recent nor a place in a rollout.
func (s *State) trimAdmissions(h *Host) {
	recent := h.recentAdmissions()
	if len(recent) == len(h.Earlier) {
		return
	}
	var needed []Admission
	for _, a := range h.Earlier[:len(h.Earlier)-len(recent)] {
		if a.Left != "" && s.rollouts[a.Rollout] != nil {
			needed = append(needed, a)
		}
	}
	h.Earlier = slices.Concat(needed, recent)
}

// MayHaveForgotten reports whether an earlier release may have dropped the host's admission by r.
func (h *Host) MayHaveForgotten(r *rollout.Rollout) bool {
	if r.Remembered || !r.PastItsWaves() {
		return false
	}
	recent := h.recentAdmissions()
	reachesBack := len(recent) > 0 && recent[0].At.Before(r.Started)
	untrimmed := len(recent) < maxEarlier && h.Started.Sub(r.Started) <= oldest
	return !reachesBack && !untrimmed
}
