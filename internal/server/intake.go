package server

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/afloat-project/afloat/internal/base/quota"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

const (
	// waitingMessages and waitingBytes bound what waits for the owner, on each
	// subject. What does not fit is dropped, and the hosts repeat themselves.
	waitingMessages = 32768
	waitingBytes    = 32 << 20
	// waitingExcess bounds what is still to be said of hosts that send too much.
	waitingExcess = 64
)

// intake takes what hosts send off the connection at once, before anything of
// it is decoded, and drops what is beyond the sender's quota.
type intake struct {
	messages, bytes, crashes, refusals, patience, generations, lines *quota.Meter
	excess                                                           chan fleet.HostID
}

// newIntake knows what one host may send; docs/server.md explains the numbers.
func newIntake() *intake {
	return &intake{
		messages: quota.New(quota.Rate{Burst: 200, PerSecond: 5}),
		bytes:    quota.New(quota.Rate{Burst: 4 << 20, PerSecond: 64 << 10}),
		crashes:  quota.New(quota.Rate{Burst: 64, PerSecond: 12. / 3600}),
		refusals: quota.New(quota.Rate{Burst: 64, PerSecond: 12. / 3600}),
		// A host that is ahead of the server is taken over as it is, which the log keeps.
		generations: quota.New(quota.Rate{Burst: 8, PerSecond: 6. / 3600}),
		lines:       quota.New(quota.Rate{Burst: 60, PerSecond: 0.1}), // in the server's log
		// How many messages beyond its quota a host may lose before its connections are closed.
		patience: quota.New(quota.Rate{Burst: 1000, PerSecond: 5}),
		excess:   make(chan fleet.HostID, waitingExcess),
	}
}

// admits says whether a message is within its sender's quota.
func (in *intake) admits(m *nats.Msg, now time.Time) bool {
	id, err := wire.SubjectHost(m.Subject)
	if err != nil {
		return false // NATS lets no enrolled host publish there
	}
	if in.messages.Take(string(id), 1, now) && in.bytes.Take(string(id), float64(len(m.Data)), now) {
		return true
	}
	if !in.patience.Take(string(id), 1, now) {
		select {
		case in.excess <- id:
		default: // it goes on, and will be here again
		}
	}
	return false
}

// newCrashes leaves out the crashes that a host claims anew beyond its quota.
// They come in later: hosts repeat their evidence for a week.
func (in *intake) newCrashes(id fleet.HostID, before, now []wire.Crash, at time.Time) []wire.Crash {
	return slices.DeleteFunc(slices.Clone(now), func(c wire.Crash) bool {
		known := slices.ContainsFunc(before, func(b wire.Crash) bool { return b.ID == c.ID })
		return !known && !in.crashes.Take(string(id), 1, at)
	})
}

// subscribe routes what hosts send to the owner until unsubscribe is called.
func (s *Server) subscribe(ctx context.Context) (unsubscribe func(), err error) {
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
	for subject, line := range s.lines() {
		wg.Go(func() { line.run(ctx) })
		sub, err := s.hear(subject, line.offer)
		if err == nil {
			subs = append(subs, sub)
			err = sub.SetPendingLimits(waitingMessages, waitingBytes)
		}
		if err != nil {
			unsubscribe()
			return nil, fmt.Errorf("subscribe to %s: %w", subject, err)
		}
	}
	return unsubscribe, s.fleet.Flush()
}

// lines are where messages wait, by their subjects.
func (s *Server) lines() map[string]*line {
	to := func(handle func(context.Context, *nats.Msg)) *line {
		return &line{waiting: make(chan *nats.Msg, waitingMessages), deaf: &s.deaf, log: s.log, handle: handle}
	}
	all := map[string]*line{wire.AllReports: to(s.onReport), wire.AllRequests: to(s.onOrders)}
	if s.member != nil {
		all[beatsTo], all[refusedTo] = to(s.onBeats), to(s.onRefused)
		return all
	}
	beats := to(nil)
	all[wire.AllBeats], beats.handle = beats, s.onBeat(beats)
	return all
}

// hear passes on what hosts send to a subject: those that are connected here, or to any
// server of the cluster, which has then looked at their quotas.
func (s *Server) hear(subject string, each func(*nats.Msg)) (*nats.Subscription, error) {
	if s.member != nil {
		prefix := toLeader(s.lease.Term())
		return s.fleet.Subscribe(prefix+subject, func(m *nats.Msg) {
			m.Subject = strings.TrimPrefix(m.Subject, prefix)
			each(m)
		})
	}
	return s.fleet.Subscribe(subject, s.intake.within(each))
}

// within lets pass what is within the senders' quotas.
func (in *intake) within(each nats.MsgHandler) nats.MsgHandler {
	return func(m *nats.Msg) {
		if in.admits(m, time.Now()) {
			each(m)
		}
	}
}

// line is what waits to be handled on one subject.
type line struct {
	waiting chan *nats.Msg
	handle  func(context.Context, *nats.Msg)
	log     *slog.Logger
	bytes   atomic.Int64
	deaf    *atomic.Bool // set when something did not fit: the silence of hosts may be the server's own
	// pace is how long one takes, averaged over the last hundred or so.
	pace atomic.Int64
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
	if wait := l.behind(); wait > patience && later(m, wait) {
		return
	}
	size := int64(len(m.Data))
	if l.bytes.Add(size) > waitingBytes {
		l.bytes.Add(-size)
		l.deaf.Store(true)
		return
	}
	select {
	case l.waiting <- m:
	default:
		l.bytes.Add(-size)
		l.deaf.Store(true)
	}
}

func (l *line) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case m := <-l.waiting:
			l.bytes.Add(-int64(len(m.Data)))
			begun := time.Now()
			_ = recovered(l.log, func() { l.handle(ctx, m) }) // the host sends it again
			l.took(time.Since(begun))
		}
	}
}

// expel closes the connections of hosts that go on sending far too much.
func (f *front) expel(ctx context.Context, refused func(audit.Entry)) {
	for {
		select {
		case <-ctx.Done():
			return
		case id := <-f.intake.excess:
			nkey, known := f.nkeys.Load(id)
			if !known {
				continue
			}
			f.embedded.Expel(nkey.(string))
			refused(audit.Entry{Who: hostActor(string(id)), What: "host.flood", Target: string(id),
				Reason: "sends far more than any agent does: its connections were closed"})
		}
	}
}
