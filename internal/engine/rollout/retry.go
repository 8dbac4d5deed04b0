package rollout

import (
	"cmp"
	"time"

	"github.com/afloat-project/afloat/internal/model/packages"
)

// Retry is what ties a rollout to the follow-up that tries its suspects again, with the same versions.
type Retry struct {
	// Of is the rollout that this one follows up, or "".
	Of string `json:"of,omitempty"`
	// Run is when the run began that a follow-up completes. It is zero if the rollout is a run of its own.
	Run time.Time `json:"run,omitzero"`
	// Tried are the suspects that hosts were ordered to install.
	Tried []packages.Release `json:"tried,omitempty"`
	// Deferred is set once a host has left suspects for later, so that it tries only one at a time.
	Deferred bool `json:"deferred,omitempty"`
	// At is when a rollout that no policy repeats tries its suspects again, or the zero time.
	At time.Time `json:"at,omitzero"`
}

// The first retry follows after retryFirst. Each later one takes twice as long.
const retryFirst, retryLast = time.Hour, 24 * time.Hour

// RetryAfter returns the wait after some failures in a row.
func RetryAfter(failures int) time.Duration {
	return min(retryFirst<<min(max(failures, 1)-1, 8), retryLast)
}

// RunStart returns when the rollout's run began.
func (r *Rollout) RunStart() time.Time { return cmp.Or(r.Retry.Run, r.Started) }

// IsNextRun reports whether the rollout may try again what has failed in another one, at a time and
// for the given number of times. A continuous policy would otherwise use up all tries within minutes.
func (r *Rollout) IsNextRun(failedIn string, at time.Time, failures int) bool {
	if r.Policy.Schedule.Continuous() {
		at = at.Add(RetryAfter(failures))
	}
	return r.ID != failedIn && r.RunStart().After(at)
}

// PlanRetry notes a suspicion, if no stored policy will start a next run for it.
func (r *Rollout) PlanRetry(at time.Time, failures int) {
	oneOff := r.Origin == OriginDirect || r.Origin == OriginNamesake
	if due := at.Add(RetryAfter(failures)); oneOff && due.After(r.Retry.At) {
		r.Retry.At = due
	}
}

// FollowUp makes a new rollout the follow-up of another. It completes the same run if hosts have left suspects for later.
func (r *Rollout) FollowUp(parent *Rollout) {
	r.Origin, r.Limited, r.Retry.Of = parent.Origin, parent.Limited, parent.ID
	if parent.Retry.Deferred {
		r.Retry.Run, r.Retry.At = parent.RunStart(), parent.Retry.At
	}
}

// EndRetry notes that the follow-up which was due has started, or is not needed. Without Deferred, that was the one for At.
func (r *Rollout) EndRetry(started bool) {
	if started || !r.Retry.Deferred {
		r.Retry.At = time.Time{}
	}
	r.Retry.Deferred = false
}
