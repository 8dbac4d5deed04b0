package control

import (
	"fmt"
	"runtime/debug"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
)

// retryAfter is how long a task that panicked is skipped. Each panic costs a
// rebuild of the index, so it must not recur on every turn.
const retryAfter = time.Minute

// DecideIsolated is Decide for a server: it never panics. A task that panics is
// skipped for a while, and its rollout is held. All other tasks go on, so other
// rollouts continue and the held one can still be aborted or reverted. A panic that
// belongs to no rollout holds them all. It also returns the new faults, for the log.
//
// The simulator and the tests call Decide, where a panic is a failure.
func DecideIsolated(s *state.State, v *index.View, now time.Time) (state.Record, []index.Fault) {
	expireFaults(s, &v.Faults, now)
	var found []index.Fault
	for {
		if rec := holdFaulty(s, &v.Faults, now); !rec.Empty() || !v.Faults.Begin(index.StageTracking) {
			return rec, found
		}
		reused := v.Indexed()
		rec, fault := attempt(s, v, now)
		if fault == nil {
			return rec, found
		}
		found = append(found, *fault)
		v.Reset()
		// Updating the index mixes all rollouts. With a new index, the panic
		// either stays away or recurs in a task that names its rollout.
		if !reused || fault.Task != (index.Task{Stage: index.StageTracking}) {
			v.Faults.Add(*fault)
		}
	}
}

func attempt(s *state.State, v *index.View, now time.Time) (rec state.Record, fault *index.Fault) {
	defer func() {
		if p := recover(); p != nil {
			fault = &index.Fault{Task: v.Faults.Current, Cause: fmt.Sprint(p), At: now, Stack: string(debug.Stack())}
		}
	}()
	return Decide(s, v, now), nil
}

// expireFaults retries a task after retryAfter, or as soon as an operator ends its hold.
func expireFaults(s *state.State, faults *index.Faults, now time.Time) {
	released := func(id string) bool { r := s.Rollout(id); return r == nil || r.Hold.Rule != gate.RuleError }
	for _, f := range faults.All() {
		if now.Sub(f.At) >= retryAfter || slices.ContainsFunc(f.Held, released) {
			faults.Retry(f.Task)
		}
	}
}

// holdFaulty returns the record that holds the open rollouts with a fault. It
// uses only the state, because the index may be what panics.
func holdFaulty(s *state.State, faults *index.Faults, now time.Time) state.Record {
	rec := s.NextRecord(now)
	if len(faults.All()) == 0 {
		return rec
	}
	for _, r := range s.Rollouts() {
		switch f := faults.Of(r.ID); {
		case f == nil || !r.Phase.Open():
		case r.Hold.Rule != gate.RuleError:
			text := f.String() + "; see the server log, then resume, abort or revert the rollout"
			rec.Changes = append(rec.Changes, state.Change{Rollout: r.ID, Change: rollout.Change{Phase: r.Phase, Hold: rollout.Hold{Rule: gate.RuleError, Text: text}}})
		case !slices.Contains(f.Held, r.ID):
			f.Held = append(f.Held, r.ID)
		}
	}
	rec.Cut()
	return rec
}
