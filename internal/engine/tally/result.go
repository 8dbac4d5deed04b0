package tally

import (
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
)

// Finished reports whether a rollout that awaits its result has no host on its way any more.
func Finished(t *index.Moment, r *rollout.Rollout) bool {
	switch {
	case r.Hold.Rule != "" || !t.Now.Before(r.ResultDue()):
		return true
	case r.Phase.Over():
		return !r.AnyActing()
	}
	c := newCounter(t, r, forResult)
	for i := range t.Index.All() {
		if c.standing(i).underway {
			return false
		}
	}
	return true
}

// AwaitsReports reports whether a result would count hosts that may be offline, because the server has only just started.
func AwaitsReports(t *index.Moment, r *rollout.Rollout) bool {
	return r.Phase == rollout.PhaseComplete && t.Index.Any(func(x *index.Host) bool {
		return x.Status.Unheard && !inventory.Quiet(r, x.Status, t.Now) && r.Policy.Select.Matches(x.Status.Labels)
	})
}

// ResultOf returns the result of a rollout that has finished.
func ResultOf(t *index.Moment, r *rollout.Rollout) *rollout.Result {
	out := &rollout.Result{State: rollout.State(r.Phase), At: r.Since}
	var c Tally
	var waves []rollout.WaveResult
	if r.Phase.Ending() {
		c, waves = Ended(t, r)
	} else if c, waves = resultTally(t, r), wavesOf(r, t.Planner(r).Goal); !c.All() {
		out.State = rollout.StateIncomplete
	}
	out.Counts, out.Lacks, out.Text = c.Counts, bounded(c.Lacks), state.Clip(c.Text, state.MaxSaid)
	out.Waves = waves
	return out
}

// resultTally counts the hosts of a complete rollout. After an upgrade that may be months late, when
// the hosts' records no longer name the rollout. Its waves still count them.
func resultTally(t *index.Moment, r *rollout.Rollout) Tally {
	c := newCounter(t, r, forResult)
	out, done := c.tally(), 0
	if t.Now.Before(r.ResultDue()) {
		return out
	}
	for i := range r.Waves {
		done += r.CountIn(i, rollout.Done)
	}
	if c.unnamed = done - out.Have; c.unnamed > 0 {
		out = c.tally()
	}
	out.Unchanged = min(out.Unchanged, max(0, out.Have-done))
	return out
}

// mayHaveForgotten reports whether a rollout may have taken a host whose record does not name it.
func mayHaveForgotten(r *rollout.Rollout, x *index.Host) bool {
	_, named := Membership(r, x.Status.ID, x.Decided)
	return !named && x.Decided != nil && !x.Decided.Started.Before(r.Started)
}

// maxStoredLacks keeps a result within a log record.
const maxStoredLacks = 20

// bounded shortens the reasons, and merges the rarest ones.
func bounded(lacks []Lack) []Lack {
	if len(lacks) > maxStoredLacks {
		rest := Lack{Reason: "other reasons", Code: reason.Incomplete}
		for _, l := range lacks[maxStoredLacks-1:] {
			rest.N, rest.Hosts = rest.N+l.N, append(rest.Hosts, l.Hosts[:min(len(l.Hosts), maxLacking-len(rest.Hosts))]...)
		}
		lacks = append(lacks[:maxStoredLacks-1], rest)
	}
	for i := range lacks {
		lacks[i].Reason = state.Clip(lacks[i].Reason, 2*state.MaxClaim)
	}
	return lacks
}

// wavesOf returns the planned size and the hosts of each wave.
func wavesOf(r *rollout.Rollout, goal func(wave int) int) (waves []rollout.WaveResult) {
	for i := range r.Waves {
		waves = append(waves, Wave(r, i, goal(i)))
	}
	return waves
}

// Wave returns the hosts of wave i, and its goal, which is at least their number.
func Wave(r *rollout.Rollout, i, goal int) rollout.WaveResult {
	hosts, n := r.History(i), 0
	for _, count := range hosts {
		n += count
	}
	return rollout.WaveResult{Goal: max(n, goal), Hosts: hosts}
}
