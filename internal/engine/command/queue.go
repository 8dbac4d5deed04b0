package command

import (
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
)

// stalledAfter is how long a rollout may change no host, for no reason that ends at a known time,
// before runs stop queuing behind it.
const stalledAfter = 6 * time.Hour

// queue records that a run waits for something that ends by itself. It stays due.
// Only another shard may need an operator, so that wait counts as stuck after Patience.
func (a *attempt) queue(code reason.Code, why string) state.Record {
	a.tried = a.now
	last, kind := a.stored.Outcome, state.Blocked
	if code == reason.ShardUnavailable && last.Code == code && (last.Kind == state.Stuck || a.wall.Sub(last.At) >= Patience) {
		kind = state.Stuck
	}
	if last.Queued && last.Kind == kind && last.Code == code && last.Reason == state.Clip(why, state.MaxSaid) {
		return state.Record{}
	}
	return a.record(state.PolicyChange{Kind: kind, Code: code, Reason: why, Queued: true, Due: kind == state.Stuck})
}

// waitBehind queues a run behind a rollout that makes progress or may wait for a stored freeze, and blocks it otherwise.
func (a *attempt) waitBehind(r *rollout.Rollout, code reason.Code, why string) state.Record {
	inFreeze := func(l *policy.Limits) bool {
		_, frozen := l.FreezeAt(a.wall)
		return frozen
	}
	if a.progresses(r) || slices.ContainsFunc(a.s.Limits(), inFreeze) {
		return a.queue(code, why)
	}
	return a.blocked(code, why)
}

// progresses reports whether an active rollout can be expected to end without an operator.
func (a *attempt) progresses(r *rollout.Rollout) bool {
	if r.Stopped() {
		return false
	}
	if r.Phase != rollout.PhaseRunning { // only its last hosts are left, or its revert
		return a.now.Sub(r.LastMoved()) < stalledAfter
	}
	wave, opened := r.Current()
	if open, _, _ := r.Policy.OpenIn(wave, a.wall); !open || r.AnyActing() {
		return true
	}
	last := r.LastMoved()
	if opened && !r.Waves[wave].Soaking.IsZero() {
		last = state.Later(last, r.SoakEnd(wave))
	} else if opened {
		last = state.Later(last, r.Waves[wave].Opened)
	} else if wave < len(r.Waves) && r.Policy.Waves[wave].Control {
		last = state.Later(last, r.Started.Add(r.Policy.Gate.Control.By))
	}
	for _, b := range r.Policy.Budgets { // a limit over time frees by itself
		last = state.Later(last, r.Stirred.Add(max(b.Starts.Per, b.Disruptions.Per, b.Warm)))
	}
	wasOpen, _, _ := r.Policy.OpenIn(wave, a.wall.Add(-settle)) // it may not have had time since its window opened
	return a.now.Sub(last) < stalledAfter || !wasOpen
}

// frozen returns why a freeze forbids changes now, or "".
func frozen(p *policy.Policy, wall time.Time) string {
	if open, why, until := policy.Open(nil, p.Freezes, wall); !open {
		return fmt.Sprintf("the rollout starts after the %s, at %s", why, humanize.Time(until.UTC()))
	}
	return ""
}

// awaitsProof returns why the run of a scheduled time waits for packages.provenFor, or "".
func (a *attempt) awaitsProof(scheduled time.Time) string {
	o := a.parsed.Packages
	if o.ProvenFor == 0 || a.stored.Requested || a.parsed.Schedule.Continuous() || scheduled.After(a.wall) {
		return ""
	}
	var until time.Time
	for _, at := range eligible.Of(a.s, a.v, a.parsed, a.now).Ripening {
		if at = a.wall.Add(at.Sub(a.now)); a.parsed.AwaitsProof(scheduled, at) {
			until = state.Later(until, at)
		}
	}
	if until.IsZero() {
		return ""
	}
	return fmt.Sprintf("the rollout starts at %s, when the hosts of %s have run its versions for %s", humanize.Time(until), o.From, humanize.Duration(o.ProvenFor))
}

func behind(r *rollout.Rollout) string {
	return fmt.Sprintf("the rollout starts after rollout %s (%s), which makes the same change", r.ID, r.Policy.Name)
}
