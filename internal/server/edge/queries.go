package edge

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// PerUser is how many requests of one user are answered at once. Further ones wait, and
	// not the hosts, whose messages need the same processors.
	PerUser = 4
	// A query that took d leaves a debt of spared*d, which time pays off. So queries use at most 25% of the event loop,
	// unless it has no other work.
	spared = 3
	// burst is how long users' queries may run in a row before they wait for the debt. Without it,
	// each page would wait for the debt of the one before.
	burst = time.Second
)

// QueryThrottle limits operators' read requests. A query may walk the whole fleet, and hosts
// wait for the event loop too. The zero value is ready to use.
type QueryThrottle struct {
	slots sync.Map // of chan struct{}, by "user NAME", "copy PURPOSE", "event loop" or "background"

	mu sync.Mutex
	// balanced is when all queries so far will have used no more than their share of the event loop.
	// contended is the same without the queries that delayed no other work.
	balanced, contended time.Time
	// otherWork is set if the event loop has had any since the last query ended.
	otherWork atomic.Bool
}

type backgroundKey struct{}

// Background marks queries for which no user waits. They get the time that users' queries leave unused.
func Background(ctx context.Context) context.Context {
	return context.WithValue(ctx, backgroundKey{}, true)
}

// Admit waits until a user may begin another request, which done ends.
func (q *QueryThrottle) Admit(ctx context.Context, user string) (done func(), err error) {
	return q.acquire(ctx, "user "+user, PerUser)
}

// Copy waits until the caller may work on a copy of the fleet, which done ends. One at a time bounds
// memory and processor time. Each purpose has its own queue.
func (q *QueryThrottle) Copy(ctx context.Context, purpose string) (done func(), err error) {
	return q.acquire(ctx, "copy "+purpose, 1)
}

// IsBackground reports whether ctx comes from Background.
func IsBackground(ctx context.Context) bool { return ctx.Value(backgroundKey{}) != nil }

// Turn waits until a query may run on the event loop. Call answered once, with the time it took.
func (q *QueryThrottle) Turn(ctx context.Context) (answered func(took time.Duration), err error) {
	queue, balanced, maxDebt := "event loop", &q.contended, spared*burst
	if IsBackground(ctx) {
		queue, balanced, maxDebt = "background", &q.balanced, 0
	}
	done, err := q.acquire(ctx, queue, 1)
	if err != nil {
		return nil, err
	}
	for debt := q.debt(balanced); debt > maxDebt; debt = q.debt(balanced) {
		select {
		case <-time.After(debt - maxDebt):
		case <-ctx.Done():
			done()
			return nil, fmt.Errorf("wait for the server: %w", context.Cause(ctx))
		}
	}
	return func(took time.Duration) {
		q.charge(took)
		done()
	}, nil
}

// NoteOtherWork reports that something other than a query needs the event loop, such as a host's message.
func (q *QueryThrottle) NoteOtherWork() { q.otherWork.Store(true) }

func (q *QueryThrottle) debt(balanced *time.Time) time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	return time.Until(*balanced)
}

// charge accounts for a query that has just ended.
func (q *QueryThrottle) charge(took time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	began := time.Now().Add(-took)
	add := func(balanced time.Time) time.Time {
		debt := min(max(balanced.Sub(began), 0), 2*spared*burst) // queries that never wait would pile it up
		return began.Add(debt + (1+spared)*took)
	}
	q.balanced = add(q.balanced)
	if q.otherWork.Swap(false) {
		q.contended = add(q.contended)
	}
}

func (q *QueryThrottle) acquire(ctx context.Context, key string, most int) (release func(), err error) {
	v, _ := q.slots.LoadOrStore(key, make(chan struct{}, most))
	slots := v.(chan struct{})
	if ctx.Err() != nil { // select could pick a free slot, and an abandoned request would go on
		return nil, fmt.Errorf("wait for the server: %w", context.Cause(ctx))
	}
	select {
	case slots <- struct{}{}:
		return func() { <-slots }, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("wait for the server: %w", context.Cause(ctx))
	}
}
