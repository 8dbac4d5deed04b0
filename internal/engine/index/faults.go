package index

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
)

// Task is one stage of a turn for one rollout. Rollout is "" for the part of a
// stage that belongs to no rollout.
type Task struct{ Stage, Rollout string }

// StageTracking is the stage in which the index is brought up to date.
const StageTracking = "tracking hosts"

// Fault is a task that panicked.
type Fault struct {
	Task
	Cause string
	At    time.Time
	Stack string
	// Held lists the rollouts that were seen on hold because of it.
	Held []string
}

// String describes the fault for operators.
func (f Fault) String() string {
	return "internal error while " + f.Stage + ": " + state.Clip(f.Cause, state.MaxClaim)
}

// Faults tracks the running task, so that a panic can be attributed, and the
// tasks that panicked, so that later turns skip them. The zero value has no faults.
type Faults struct {
	Current Task
	failed  map[Task]*Fault
}

// Begin starts a stage, and reports false if the stage as a whole is skipped.
func (f *Faults) Begin(stage string) bool {
	f.Current = Task{Stage: stage}
	return f.failed[f.Current] == nil
}

// Focus attributes what follows to a rollout, and reports false if the current stage skips it.
func (f *Faults) Focus(rollout string) bool {
	f.Current.Rollout = rollout
	return len(f.failed) == 0 || f.failed[f.Current] == nil
}

// Each yields the rollouts that the current stage does not skip, with the focus on each.
func (f *Faults) Each(all []*rollout.Rollout) iter.Seq[*rollout.Rollout] {
	return func(yield func(*rollout.Rollout) bool) {
		for _, r := range all {
			if f.Focus(r.ID) && !yield(r) {
				break
			}
		}
		f.Current.Rollout = ""
	}
}

// Add records a fault.
func (f *Faults) Add(x Fault) {
	if f.failed == nil {
		f.failed = map[Task]*Fault{}
	}
	f.failed[x.Task] = &x
}

// Retry forgets a fault, so that the next turn runs its task again.
func (f *Faults) Retry(t Task) { delete(f.failed, t) }

// All returns the faults in a stable order.
func (f *Faults) All() []*Fault {
	return slices.SortedFunc(maps.Values(f.failed), func(a, b *Fault) int {
		return cmp.Or(cmp.Compare(a.Rollout, b.Rollout), cmp.Compare(a.Stage, b.Stage))
	})
}

// Of returns a fault that affects the rollout, or nil.
func (f *Faults) Of(rollout string) *Fault {
	for _, x := range f.All() {
		if x.Rollout == "" || x.Rollout == rollout {
			return x
		}
	}
	return nil
}

// Reset discards the index, which a panic may have left half updated.
func (v *View) Reset() {
	if v.index != nil && v.index.Given != 0 {
		v.discarded = v.index.Given
	}
	v.index = nil
}

// Indexed reports whether the view has an index from an earlier turn.
func (v *View) Indexed() bool { return v.index != nil }
