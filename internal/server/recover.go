package server

import (
	"time"

	"github.com/afloat-project/afloat/internal/base/task"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/control"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/inventory"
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

// answerSafely runs a query or command in the event loop. A panic fails that request alone.
func answerSafely[T any](o *owner, fn func(*owner) (T, error)) (v T, err error) {
	if failed := o.safely(func() { v, err = fn(o) }); failed != nil {
		return v, failed
	}
	return v, err
}

// nextRecord returns what follows from the state. A panic holds the rollout that caused it.
func (o *owner) nextRecord(now time.Time) state.Record {
	r, faults := control.DecideIsolated(o.state, o.view, now)
	for _, f := range faults {
		o.log.Error("internal error", "while", f.Stage, "rollout", f.Rollout, "panic", f.Cause, "stack", f.Stack)
	}
	if r.Empty() {
		o.scheduler.Alone, o.scheduler.Configured = o.server.cfg.Alone, o.server.configured
		_ = o.safely(func() { r = o.scheduler.Next(o.state, o.view.Inventory, now) }) // it is logged, and tried again later
	}
	return r
}

// commandRecord returns the record of an operator's command. An abort or revert succeeds even
// if examining the rollout panics.
func (o *owner) commandRecord(c state.Command, now time.Time) (state.Record, error) {
	return o.recordBy(command.Do, c, now)
}

// commandFunc is command.Do or command.Preview.
type commandFunc func(*state.State, *inventory.Inventory, state.Command, time.Time) (state.Record, error)

func (o *owner) recordBy(do commandFunc, c state.Command, now time.Time) (r state.Record, err error) {
	failed := o.safely(func() { r, err = do(o.state, o.view.Inventory, c, now) })
	if failed == nil {
		return r, err
	}
	if r, ok := command.BareEnding(o.state, c, now); ok {
		return r, nil
	}
	return r, failed
}

// statusOf describes a rollout. If that fails, it returns what the records alone
// say and whole is false, so that one broken rollout hides no other.
func (o *owner) statusOf(id string, count *explain.StatusCount, now time.Time) (st explain.Status, whole bool) {
	r := o.state.Rollout(id)
	if r == nil {
		return st, false
	}
	if f := o.view.Faults.Of(id); f != nil {
		return explain.Degraded(r, f.String()), false
	}
	if err := o.safely(func() { st, _ = count.Status(o.state, o.view, id, now) }); err != nil {
		return explain.Degraded(r, err.Error()), false
	}
	return st, true
}
