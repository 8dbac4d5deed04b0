package loop

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/afloat-project/afloat/internal/base/clock"
	"github.com/afloat-project/afloat/internal/base/task"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/server/edge"
)

// ErrEnded is the answer of a server that no longer runs.
var ErrEnded = errors.New("the server is shutting down")

// Mailbox passes functions to the event loop. Its channels are unbuffered, so whoever sends waits for the loop.
type Mailbox struct {
	work     chan func()
	planned  chan Planned
	ended    chan struct{}
	throttle *edge.QueryThrottle
	clock    *clock.Clock
	log      *slog.Logger
	editor   *Editor
	// withoutIndex is the editor's Fleet for queries that have not waited for the index.
	withoutIndex *Fleet
}

// Planned is work that the loop runs once the index is up to date.
type Planned struct {
	// Shown selects the finished rollouts whose planners it reads.
	Shown func(*rollout.Rollout) bool
	Run   func()
}

// NewMailbox returns one that takes no work before Serve.
func NewMailbox(throttle *edge.QueryThrottle, c *clock.Clock, log *slog.Logger) *Mailbox {
	return &Mailbox{work: make(chan func()), planned: make(chan Planned), ended: make(chan struct{}), throttle: throttle, clock: c, log: log}
}

// Serve sets what the functions get, and returns the channels from which the loop must take them.
func (m *Mailbox) Serve(e *Editor) (<-chan func(), <-chan Planned) {
	m.editor, m.withoutIndex = e, new(*e.Fleet)
	m.withoutIndex.Index = nil
	return m.work, m.planned
}

// End answers everyone who waits with ErrEnded. Call it once.
func (m *Mailbox) End() { close(m.ended) }

// Reader lets a subsystem read the fleet.
type Reader struct {
	box       *Mailbox
	withIndex bool
	shown     func(*rollout.Rollout) bool
}

// Writer also lets it change hosts and the inventory.
type Writer struct {
	Reader
	owner *Mailbox
}

// Writer returns the handle for a subsystem. Its Reader cannot be turned back into it.
func (m *Mailbox) Writer() Writer { return Writer{Reader{box: m}, m} }

// WithIndex returns a Reader whose functions wait until the index is up to date, with the planners of the
// rollouts that are under way and of those that shown selects. shown runs in the event loop, and may be nil.
func (r Reader) WithIndex(shown func(*rollout.Rollout) bool) Reader {
	return Reader{r.box, true, shown}
}

// Planned returns a Writer whose functions wait until the index is up to date.
func (w Writer) Planned() Writer { return Writer{w.WithIndex(nil), w.owner} }

// send returns nil if the loop will call do.
func (r Reader) send(ctx context.Context, do func()) error {
	work, planned := r.box.work, r.box.planned
	if r.withIndex {
		work = nil
	} else {
		planned = nil
	}
	shown := func(x *rollout.Rollout) bool { return r.shown != nil && ctx.Err() == nil && r.shown(x) }
	select {
	case <-ctx.Done():
		return fmt.Errorf("wait for the server: %w", context.Cause(ctx))
	case <-r.box.ended:
		return ErrEnded
	case work <- do:
	case planned <- Planned{shown, do}:
	}
	return nil
}

// Post has the loop call do, and does not wait for that.
func (w Writer) Post(ctx context.Context, do func()) error { return w.send(ctx, do) }

// Result is an answer of the event loop.
type Result[T any] struct {
	Value T
	Err   error
}

// Await waits for an answer, for which the channel must have room.
func Await[T any](ctx context.Context, r Reader, reply <-chan Result[T]) (none T, _ error) {
	select {
	case <-ctx.Done():
		return none, fmt.Errorf("wait for the server: %w", context.Cause(ctx))
	case <-r.box.ended:
		return none, ErrEnded
	case a := <-reply:
		return a.Value, a.Err
	}
}

// call runs fn in the loop, and then after. A panic fails this request alone.
func call[T any](ctx context.Context, r Reader, fn func() (T, error), after func(took time.Duration, panicked bool)) (none T, _ error) {
	reply := make(chan Result[T], 1)
	err := r.send(ctx, func() {
		var a Result[T]
		began := time.Now()
		panicked := task.Recover(r.box.log, func() {
			if r.withIndex && ctx.Err() != nil { // its planners were not made
				a.Err = context.Cause(ctx)
				return
			}
			a.Value, a.Err = fn()
		})
		after(time.Since(began), panicked != nil)
		a.Err = cmp.Or(panicked, a.Err)
		reply <- a
	})
	if err != nil {
		after(0, false)
		return none, err
	}
	return Await(ctx, r, reply)
}

// Look runs an operator's query. Such queries take turns, and get a limited share of the loop's time.
func Look[T any](ctx context.Context, r Reader, query func(*Fleet) (T, error)) (none T, _ error) {
	answered, err := r.box.throttle.Turn(ctx)
	if err != nil {
		return none, err
	}
	return call(ctx, r, func() (T, error) {
		if r.withIndex {
			return query(r.box.editor.Fleet)
		}
		return query(r.box.withoutIndex)
	}, func(took time.Duration, _ bool) { answered(took) })
}

// Ask runs a short query of the server's own, which must not wait behind those of operators.
func Ask[T any](ctx context.Context, r Reader, query func(*Fleet) (T, error)) (T, error) {
	r.box.throttle.NoteOtherWork()
	return call(ctx, r, func() (T, error) { return query(r.box.editor.Fleet) }, func(time.Duration, bool) {})
}

// Change runs a function that changes the fleet. After a panic the index is built anew, because it may have missed a part.
func Change[T any](ctx context.Context, w Writer, change func(*Editor) (T, error)) (T, error) {
	w.box.throttle.NoteOtherWork()
	return call(ctx, w.Reader, func() (T, error) { return change(w.owner.editor) }, func(_ time.Duration, panicked bool) {
		if panicked {
			w.owner.editor.Index.Reset()
		}
	})
}

// Edit is Change without a result.
func (w Writer) Edit(ctx context.Context, change func(*Editor)) error {
	_, err := Change(ctx, w, func(e *Editor) (struct{}, error) {
		change(e)
		return struct{}{}, nil
	})
	return err
}
