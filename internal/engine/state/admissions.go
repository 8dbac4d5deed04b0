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

// remembers decides Rollout.Remembered: a lasting change must reach late hosts at any age. Earlier
// releases dropped admissions, so hosts may have forgotten the rollouts that those started.
func remembers(t policy.Target, version int) bool {
	return version >= updatesVersion && t.Lasts() && t.Action != policy.Packages
}

// needsAdmissions reports whether hosts keep their admissions by r at any age, so that it can tell
// which hosts it has changed. Package rollouts tell that from the installed versions.
func needsAdmissions(r *rollout.Rollout) bool {
	return r != nil && !r.Phase.Ending() && (r.Remembered || r.Result == nil && !r.Policy.Target.Freezes())
}

// trimAdmissions drops the admissions that are neither recent nor needed.
func (s *State) trimAdmissions(h *Host) {
	recent := h.recentAdmissions()
	if len(recent) == len(h.Earlier) {
		return
	}
	var needed []Admission
	for _, a := range h.Earlier[:len(h.Earlier)-len(recent)] {
		if a.Left != "" && needsAdmissions(s.rollouts[a.Rollout]) {
			needed = append(needed, a)
		}
	}
	h.Earlier = slices.Concat(needed, recent)
}

// NeverAdmittedBy reports whether r is known not to have taken the host. It returns false if such an
// admission may have been dropped from Earlier.
func (h *Host) NeverAdmittedBy(r *rollout.Rollout) bool {
	recent := h.recentAdmissions()
	known := needsAdmissions(r) && (r.Remembered || !r.PastItsWaves()) ||
		len(recent) > 0 && recent[0].At.Before(r.Started) || len(recent) < maxEarlier && h.Started.Sub(r.Started) <= oldest
	return known && h.Rollout != r.ID && !slices.ContainsFunc(h.Earlier, func(a Admission) bool { return a.Rollout == r.ID })
}
