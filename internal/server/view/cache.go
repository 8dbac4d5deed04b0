package view

import (
	"context"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/afloat-project/afloat/internal/server/edge"
)

// Cache keeps answers that are slow to compute, as they are for a large fleet. All callers share one
// answer for each key. The zero value is ready to use.
type Cache[T any] struct {
	// Life is how long an answer is used. With zero it depends on the time that the answer took, and a
	// fast answer is not reused, so small fleets are always current.
	Life time.Duration
	// Clock is nil for time.Now.
	Clock func() time.Time

	mu   sync.Mutex
	kept map[string]*answer[T]
}

type answer[T any] struct {
	value atomic.Pointer[T] // the last one, nil before the first
	warm  bool              // renewed in the background, and never evicted; guarded by Cache.mu

	mu           sync.Mutex // held while a caller computes the answer; guards the rest
	renew, until time.Time
	fast         bool
	recheck      time.Time // when to renew an answer that the last renewal found to be fast
}

const (
	slowAnswer = 50 * time.Millisecond // an answer that takes longer is reused
	keptFor    = 20                    // times as long as it took
	maxAnswers = 100
	// warmFor is the life of an answer that is renewed in the background. It covers a slow round of renewals.
	warmFor = time.Minute
)

// Get returns the cached answer, or computes it. Concurrent callers wait for the same one. An answer for
// which valid returns false is computed again; valid may be nil.
func (c *Cache[T]) Get(key string, valid func(T) bool, compute func() (T, error)) (T, error) {
	a := c.of(key)
	a.mu.Lock()
	defer a.mu.Unlock()
	start := c.now()
	if start.Before(a.until) && (valid == nil || valid(*a.value.Load())) {
		return *a.value.Load(), nil
	}
	value, err := compute()
	if err == nil {
		c.keep(a, value, start)
	}
	return value, err
}

// Last returns the last answer, however old, or the zero value. It never waits.
func (c *Cache[T]) Last(key string) (last T) {
	if value := c.of(key).value.Load(); value != nil {
		return *value
	}
	return last
}

// Ready reports whether Get would return without a long wait.
func (c *Cache[T]) Ready(key string) bool {
	a := c.of(key)
	if !a.mu.TryLock() { // it is being computed
		return false
	}
	defer a.mu.Unlock()
	return a.fast || c.now().Before(a.until)
}

// Renew recomputes an answer that is missing or past half its life, so that no request waits for it.
// It returns the latest answer, or the zero value after an error.
//
// While there is an old answer, requests get that one, and the new one is computed in the background.
// A missing answer, as after a start or a change, is computed at once and shared with requests,
// unless ctx is already in the background.
func (c *Cache[T]) Renew(ctx context.Context, key string, compute func(context.Context) (T, error)) (none T) {
	a := c.of(key)
	c.mu.Lock()
	a.warm = true
	c.mu.Unlock()
	a.mu.Lock()
	defer a.mu.Unlock()
	start := c.now()
	if start.Before(a.renew) {
		a.until = start.Add(warmFor) // it was shorter if a request computed the answer
		return *a.value.Load()
	}
	// Requests do not reuse a fast answer, so it is renewed only to find out whether it has become slow.
	if a.fast && c.Life == 0 && start.Before(a.recheck) {
		return *a.value.Load()
	}
	urgent := !a.fast && !start.Before(a.until) && !edge.IsBackground(ctx)
	if !urgent {
		ctx = edge.Background(ctx)
		a.mu.Unlock()
	}
	value, err := compute(ctx)
	if !urgent {
		a.mu.Lock()
	}
	if err != nil {
		return none
	}
	c.keep(a, value, start)
	if a.fast {
		a.recheck = c.now().Add(warmFor)
	} else {
		a.until = c.now().Add(warmFor)
	}
	return value
}

// Forget drops all answers, so that everyone sees a change that a user has made.
func (c *Cache[T]) Forget() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.kept = nil
}

func (c *Cache[T]) keep(a *answer[T], value T, start time.Time) {
	now, life := c.now(), c.Life
	if a.fast = now.Sub(start) <= slowAnswer; life == 0 && !a.fast {
		life = min(keptFor*now.Sub(start), time.Minute)
	}
	a.value.Store(&value)
	a.renew, a.until = now.Add(life/2), now.Add(life)
}

func (c *Cache[T]) now() time.Time {
	if c.Clock != nil {
		return c.Clock()
	}
	return time.Now()
}

func (c *Cache[T]) of(key string) *answer[T] {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.kept) >= maxAnswers {
		maps.DeleteFunc(c.kept, func(_ string, a *answer[T]) bool { return !a.warm })
	}
	if c.kept == nil || len(c.kept) >= maxAnswers {
		c.kept = map[string]*answer[T]{}
	}
	if c.kept[key] == nil {
		c.kept[key] = &answer[T]{}
	}
	return c.kept[key]
}
