package server

import (
	"time"

	"github.com/afloat-project/afloat/internal/base/task"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/control"
	"github.com/afloat-project/afloat/internal/engine/state"
)

// safely is task.Recover for the event loop, whose index a panic may leave half updated.
func (o *owner) safely(fn func()) error {
	err := task.Recover(o.log, fn)
	if err != nil {
		o.view.Reset()
	}
	return err
}

// nextRecord returns what follows from the state. A panic holds the rollout that caused it.
func (o *owner) nextRecord(now time.Time) state.Record {
	r, faults := control.DecideIsolated(o.state, o.view, now)
	for _, f := range faults {
		o.log.Error("internal error", "while", f.Stage, "rollout", f.Rollout, "panic", f.Cause, "stack", f.Stack)
	}
	if !r.Empty() || now.Before(o.schedulerRests) {
		return r
	}
	o.scheduler.Alone, o.scheduler.Configured = o.server.cfg.Alone, o.server.CheckConfigured
	deferred := false
	_ = o.safely(func() { // a panic is logged, and the attempt is repeated later
		if o.needsCopy() {
			r, deferred = o.scheduler.Quick(o.state, o.view.Inventory, now)
		} else {
			r = o.scheduler.Next(o.state, o.view.Inventory, now)
		}
	})
	if deferred {
		o.beginAside(nil, now)
	}
	return r
}

// commandRecord returns the record of an operator's command. An abort or revert succeeds even
// if examining the rollout panics.
func (o *owner) commandRecord(c state.Command, now time.Time) (r state.Record, err error) {
	failed := o.safely(func() { r, err = command.Do(o.state, o.view.Inventory, c, now) })
	if failed == nil {
		return r, err
	}
	if r, ok := command.BareEnding(o.state, c, now); ok {
		return r, nil
	}
	return r, failed
}
