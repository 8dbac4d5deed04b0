package index

import (
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/rollout"
)

// Closed returns why a rollout admits no host at all now, or "" if it may admit some.
func (t *Moment) Closed(r *rollout.Rollout) reason.Code {
	switch {
	case r.Phase == rollout.PhasePaused:
		return reason.RolloutPaused
	case !r.Phase.Open():
		return reason.RolloutEnded
	case r.Hold.Rule != "":
		return reason.RolloutHeld
	case t.Unmeasured(r):
		return reason.MetricsPending
	}
	return ""
}

// AdmittingWave returns the wave that takes a host which was planned for wave w, and whether it does so now.
// A wave with a selector keeps its hosts. Any other late host joins the open wave, or the last one.
func AdmittingWave(r *rollout.Rollout, w int) (wave int, open bool) {
	current, opened := r.Current()
	if current == len(r.Waves) {
		current, opened = current-1, true
	}
	switch {
	case w > current || !opened:
		return w, false
	case r.Policy.Waves[w].Select != nil:
		return w, true
	}
	return current, !r.AdmissionClosed(current)
}
