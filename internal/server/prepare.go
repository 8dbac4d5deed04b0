package server

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/control"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/server/loop"
)

const (
	// indexStep is how many hosts one step of the index visits, which takes a few milliseconds.
	indexStep = 2000
	// After so many passes over the fleet without an end, the steps grow. Otherwise plans that are
	// invalidated again and again would keep the loop from deciding.
	patientPasses = 20
	// admissionWait is how long the index waits for the store to acknowledge admissions, before it starts anew.
	admissionWait = time.Second
)

// prepare does one step of work on the index, and reports whether that is ready for a decision.
func (o *owner) prepare(now time.Time) bool { return o.stepIndex(now, &o.indexSteps, nil) }

// stepIndex is prepare with the planners that shown selects, which may be nil. steps counts the caller's steps so far.
func (o *owner) stepIndex(now time.Time, steps *int, shown func(*rollout.Rollout) bool) bool {
	if o.busy && o.view.Admitting(o.state) && time.Since(o.requested) < admissionWait {
		return false
	}
	if !o.view.Faults.Begin(index.StageTracking) { // it has panicked recently
		return true
	}
	stepsPerPass := 1 + len(o.view.ByID)/indexStep
	work := index.Work(indexStep * (1 + *steps/(patientPasses*stepsPerPass)))
	ready := true // after a panic, the next decision finds the rollout that causes it
	_ = o.safely(func() { ready = control.Prepare(o.state, o.view, now, work, shown) })
	if ready {
		*steps = 0
	} else {
		*steps, o.preparing = *steps+1, true
	}
	return ready
}

// serveReaders runs the work that waits for the index, if that is up to date after one more step.
func (o *owner) serveReaders() {
	shown := func(r *rollout.Rollout) bool {
		return slices.ContainsFunc(o.readers, func(q loop.Planned) bool { return q.Shown(r) })
	}
	for len(o.readers) > 0 && o.stepIndex(o.server.clock.Now(), &o.readerSteps, shown) {
		q := o.readers[0]
		o.readers = o.readers[1:]
		q.Run()
	}
}

// AdmissionsUnsettled implements loop.Server.
func (o *owner) AdmissionsUnsettled() bool { return !o.sure() && o.view.MayLackAdmissions(o.state) }
