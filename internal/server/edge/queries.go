package edge

import (
	"context"
	"fmt"
	"sync"
	"time"
)

const (
	// PerUser is how many requests of one user are answered at once. Further ones wait, and
	// not the hosts, whose messages need the same processors.
	PerUser = 4
	// A query that took d leaves a debt of spared*d, which time pays off. So queries use at most 25% of the event loop.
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
	balanced time.Time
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
	queue, maxDebt := "event loop", spared*burst
	if IsBackground(ctx) {
		queue, maxDebt = "background", 0
	}
	done, err := q.acquire(ctx, queue, 1)
	if err != nil {
		return nil, err
	}
	for debt := q.charge(0); debt > maxDebt; debt = q.charge(0) {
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

// charge accounts for a query that has just ended, and returns the debt.
func (q *QueryThrottle) charge(took time.Duration) time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	if began := now.Add(-took); q.balanced.Before(began) {
		q.balanced = began
	}
	q.balanced = q.balanced.Add((1 + spared) * took)
	return q.balanced.Sub(now)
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
