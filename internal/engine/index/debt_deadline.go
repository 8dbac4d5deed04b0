package index

import (
	"time"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
)

// SampleLeft is how long the boot sample still takes.
func SampleLeft(s *state.State, r, pays *rollout.Rollout, now time.Time) time.Duration {
	soak := r.Policy.RebootPolicy().Waves[0].Soak
	switch {
	case pays == nil:
		return state.UsualBoot + soak
	case pays.Over(0):
		return 0
	case !pays.Waves[0].Soaking.IsZero():
		return max(0, pays.Waves[0].Soaking.Add(soak).Sub(now))
	}
	return state.UsualBoot + soak
}

// RebootsPressAt is from when on the reboots of a live rollout must begin although it
// is not complete, as of now: from then on, what they take at least would no
// longer fit before the first deadline, with half as much again for what cannot
// be foreseen. It is the zero time if nothing is owed.
func RebootsPressAt(t *Moment, r *rollout.Rollout) time.Time {
	if r.Phase != rollout.PhaseRunning || r.Exposure.Exposed == 0 {
		return time.Time{}
	}
	var first time.Time
	for i := range t.Index.All() {
		h := t.Index.Hosts[i].Decided
		if h == nil || h.Debt == nil || !h.ProvenBy(r) {
			continue
		}
		if due := t.State.RebootDue(h); first.IsZero() || due.Before(first) {
			first = due
		}
	}
	if first.IsZero() {
		return time.Time{}
	}
	left := SampleLeft(t.State, r, nil, t.Now)
	need := t.Planner(r).Least(r.Policy.RebootPolicy(), t.Now.Add(left))
	return first.Add(time.Nanosecond - left - need - need/2)
}
