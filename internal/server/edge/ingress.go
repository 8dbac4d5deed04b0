package edge

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/afloat-project/afloat/internal/base/quota"
	"github.com/afloat-project/afloat/internal/base/task"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

const (
	// waitingMessages and waitingBytes bound what waits for the event loop, on each
	// subject. What does not fit is dropped, and the hosts repeat themselves.
	waitingMessages = 32768
	waitingBytes    = 32 << 20
	// waitingExcess bounds what is still to be said of hosts that send too much.
	waitingExcess = 64
)

// Quotas takes what hosts send off the connection at once, before anything of
// it is decoded, and drops what is beyond the sender's quota.
type Quotas struct {
	messages, bytes, crashes, patience *quota.Meter
	Refusals, Generations, Lines       *quota.Meter      // taken by whoever reads a report
	Excess                             chan fleet.HostID // hosts whose connections are to be closed
}

// NewQuotas returns the limits on what one host may send. A healthy host never reaches one.
// The server drops the excess, and the agent retries.
func NewQuotas() *Quotas {
	return &Quotas{
		messages: quota.New(quota.Rate{Burst: 200, PerSecond: 5}),
		bytes:    quota.New(quota.Rate{Burst: 4 << 20, PerSecond: 64 << 10}),
		crashes:  quota.New(quota.Rate{Burst: 64, PerSecond: 12. / 3600}),
		Refusals: quota.New(quota.Rate{Burst: 64, PerSecond: 12. / 3600}),
		// A host that is ahead of the server is taken over as it is, which the log keeps.
		Generations: quota.New(quota.Rate{Burst: 8, PerSecond: 6. / 3600}),
		Lines:       quota.New(quota.Rate{Burst: 60, PerSecond: 0.1}), // in the server's log
		// How many messages beyond its quota a host may lose before its connections are closed.
		patience: quota.New(quota.Rate{Burst: 1000, PerSecond: 5}),
		Excess:   make(chan fleet.HostID, waitingExcess),
	}
}

// admits says whether a message is within its sender's quota.
func (in *Quotas) admits(m *nats.Msg, now time.Time) bool {
	id, err := wire.SubjectHost(m.Subject)
	if err != nil {
		return false // NATS lets no enrolled host publish there
	}
	if in.messages.Take(string(id), 1, now) && in.bytes.Take(string(id), float64(len(m.Data)), now) {
		return true
	}
	if !in.patience.Take(string(id), 1, now) {
		select {
		case in.Excess <- id:
		default: // it goes on, and will be here again
		}
	}
	return false
}

// NewCrashes leaves out the crashes that a host claims anew beyond its quota.
// They come in later: hosts repeat their evidence for a week.
func (in *Quotas) NewCrashes(id fleet.HostID, before, now []wire.Crash, at time.Time) []wire.Crash {
	return slices.DeleteFunc(slices.Clone(now), func(c wire.Crash) bool {
		known := slices.ContainsFunc(before, func(b wire.Crash) bool { return b.ID == c.ID })
		return !known && !in.crashes.Take(string(id), 1, at)
	})
}

// Admit reports whether a message is within its sender's quota now.
func (in *Quotas) Admit(m *nats.Msg) bool { return in.admits(m, time.Now()) }

// line is what waits to be handled on one subject.
type line struct {
	waiting chan *nats.Msg
	handle  func(context.Context, *nats.Msg, bool)
	queuing func(*nats.Msg) // Route.Queuing
	log     *slog.Logger
	bytes   atomic.Int64
	deaf    *atomic.Bool // set when something did not fit: the silence of hosts may be the server's own
	// pace is how long one takes, averaged over the last hundred or so.
	pace atomic.Int64
	// pause is Route.Batch.
	pause time.Duration
}

// patience is how long something may wait here. A host gives up after twice that, and would
// ask again while its first question is still in the line.
const patience = 2500 * time.Millisecond

// behind is how long what comes now would wait.
func (l *line) behind() time.Duration {
	return time.Duration(l.pace.Load()) * time.Duration(len(l.waiting))
}

// took notes how long one of them has taken.
func (l *line) took(d time.Duration) { l.pace.Add((int64(d) - l.pace.Load()) / 128) }

func (l *line) offer(m *nats.Msg) {
	if wait := l.behind(); wait > patience && RetryAfter(m, wait) {
		return
	}
	size := int64(len(m.Data))
	if l.bytes.Add(size) > waitingBytes {
		l.bytes.Add(-size)
		l.deaf.Store(true)
		return
	}
	if hasRoom := len(l.waiting) < cap(l.waiting); hasRoom && l.queuing != nil {
		l.queuing(m)
	}
	select {
	case l.waiting <- m:
	default:
		l.bytes.Add(-size)
		l.deaf.Store(true)
	}
}

func (l *line) run(ctx context.Context) {
	var batch batcher
	for {
		if l.pause > 0 && batch.active && len(l.waiting) == 0 {
			if !task.Sleep(ctx, l.pause) {
				return
			}
			batch.collected(len(l.waiting))
		}
		select {
		case <-ctx.Done():
			return
		case m := <-l.waiting:
			l.bytes.Add(-int64(len(m.Data)))
			begun := time.Now()
			_ = task.Recover(l.log, func() { l.handle(ctx, m, len(l.waiting) == 0) }) // the host sends it again
			l.took(time.Since(begun))
			batch.handled(begun)
		}
	}
}

// RetryAfter tells a host when to ask again, and says whether it could: one of before that takes
// silence for an answer that got lost.
func RetryAfter(m *nats.Msg, after time.Duration) bool {
	if m.Reply == "" || wire.Speaks(m.Header.Get(wire.HeaderProtocol)) < 3 {
		return false
	}
	return m.RespondMsg(&nats.Msg{Header: nats.Header{wire.HeaderLater: {after.String()}}}) == nil
}

// Route is a subject, and what is done with its messages.
type Route struct {
	Subject string
	// Admit runs on the connection's goroutine, and reports whether to queue the message.
	Admit func(*nats.Msg) bool
	// Queuing, if set, runs there too, for a message that is neither dropped nor put off. It must not block.
	Queuing func(*nats.Msg)
	// Handle runs on the queue's goroutine. idle is set if no other message waits.
	Handle func(ctx context.Context, m *nats.Msg, idle bool)
	// Batch is how long a busy queue collects messages once it has run empty, or 0.
	Batch time.Duration
}

// Subscribe gives each route a queue and a goroutine, until unsubscribe is called. It sets
// deaf whenever a queue drops a message.
func Subscribe(ctx context.Context, nc *nats.Conn, routes []Route, deaf *atomic.Bool, log *slog.Logger) (unsubscribe func(), err error) {
	var subs []*nats.Subscription
	ctx, stop := context.WithCancel(ctx)
	var wg sync.WaitGroup
	unsubscribe = func() {
		for _, sub := range subs {
			_ = sub.Unsubscribe() // the connection may be gone already
		}
		stop()
		wg.Wait()
	}
	for _, r := range routes {
		l := &line{waiting: make(chan *nats.Msg, waitingMessages), deaf: deaf, log: log, handle: r.Handle, queuing: r.Queuing, pause: r.Batch}
		wg.Go(func() { l.run(ctx) })
		sub, err := nc.Subscribe(r.Subject, func(m *nats.Msg) {
			if r.Admit(m) {
				l.offer(m)
			}
		})
		if err == nil {
			subs = append(subs, sub)
			err = sub.SetPendingLimits(waitingMessages, waitingBytes)
		}
		if err != nil {
			unsubscribe()
			return nil, fmt.Errorf("subscribe to %s: %w", r.Subject, err)
		}
	}
	return unsubscribe, nc.Flush()
}
