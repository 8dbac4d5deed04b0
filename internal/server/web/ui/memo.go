package ui

import (
	"context"
	"maps"
	"net/http"
	"sync"
	"time"

	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server/edge"
)

// memo caches page data that is slow to compute, as it is for a large fleet. All users and all live
// updates of a page share one answer. Fast answers are never cached, so small fleets are always current.
type memo struct {
	mu   sync.Mutex
	kept map[string]*answer
}

type answer struct {
	mu           sync.Mutex
	value        any
	renew, until time.Time
	fast         bool // it was last computed quickly, and not cached
	warm         bool // renewed in the background, and never evicted; guarded by memo.mu
}

// Keys of data that several pages share. A page's own key is its URL.
const (
	keyHosts = "hosts"
	keyDebts = "debts"
)

const (
	dear      = 50 * time.Millisecond // an answer that takes longer is cached
	keptFor   = 20                    // times as long as it took
	keptMost  = 100                   // answers
	warmEvery = 5 * time.Second
	// warmFor is the life of an answer that is renewed in the background. It covers a slow round of renewals.
	warmFor = time.Minute
)

// get returns the cached answer, or computes it. Concurrent callers wait for the same one.
func (m *memo) get(key string, ask func() (any, error)) (any, error) {
	a := m.of(key)
	a.mu.Lock()
	defer a.mu.Unlock()
	start := time.Now()
	if start.Before(a.until) {
		return a.value, nil
	}
	value, err := ask()
	took := time.Since(start)
	if a.fast = took <= dear; err == nil && !a.fast {
		a.keep(value, took)
	}
	return value, err
}

// prompt reports whether get would return without a long wait.
func (m *memo) prompt(key string) bool {
	a := m.of(key)
	if !a.mu.TryLock() { // it is being computed
		return false
	}
	defer a.mu.Unlock()
	return a.fast || time.Now().Before(a.until)
}

// renew recomputes an answer that is missing or past half its life, so that no request waits for it.
// It returns the current answer, or nil after an error.
//
// While there is an old answer, requests get that one, and the new one is computed in the background.
// A missing answer, as after a start or a change, is computed at once and shared with requests,
// unless ctx is already in the background.
func (m *memo) renew(ctx context.Context, key string, ask func(context.Context) (any, error)) any {
	a := m.of(key)
	m.mu.Lock()
	a.warm = true
	m.mu.Unlock()
	a.mu.Lock()
	defer a.mu.Unlock()
	start := time.Now()
	if start.Before(a.renew) {
		a.until = start.Add(warmFor) // it was shorter if a request computed the answer
		return a.value
	}
	urgent := !a.fast && !start.Before(a.until) && !edge.IsBackground(ctx)
	if !urgent {
		ctx = edge.Background(ctx)
		a.mu.Unlock()
	}
	value, err := ask(ctx)
	took := time.Since(start)
	if !urgent {
		a.mu.Lock()
	}
	if err != nil {
		return nil
	}
	if a.fast = took <= dear; a.fast {
		a.value, a.until = nil, time.Time{}
		return value
	}
	a.keep(value, took)
	a.until = time.Now().Add(warmFor)
	return value
}

func (a *answer) keep(value any, took time.Duration) {
	life, now := min(keptFor*took, time.Minute), time.Now()
	a.value, a.renew, a.until = value, now.Add(life/2), now.Add(life)
}

func (m *memo) of(key string) *answer {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.kept) >= keptMost {
		maps.DeleteFunc(m.kept, func(_ string, a *answer) bool { return !a.warm })
	}
	if m.kept == nil || len(m.kept) >= keptMost {
		m.kept = map[string]*answer{}
	}
	if m.kept[key] == nil {
		m.kept[key] = &answer{}
	}
	return m.kept[key]
}

// forget drops all answers, so that everyone sees a change that a user has made.
func (m *memo) forget() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.kept = nil
}

// largeFleet is the number of hosts above which slow data arrives with a page's first live update.
const largeFleet = 5000

// deferred reports whether a page should open without its data, because that is not ready and would take seconds.
// The navigation and the emergency stop then work at once.
func (p *Pages) deferred(r *http.Request, v viewRoute) bool {
	key := v.shared
	if v.warm && r.URL.RawQuery == "" {
		key = r.URL.Path
	}
	if !v.live || key == "" || p.memo.prompt(key) {
		return false
	}
	if last := p.lastHosts.Load(); last != nil {
		return last.Len() > largeFleet
	}
	status, err := p.server.Status(r.Context())
	return err == nil && status.Hosts > largeFleet
}

// warm keeps the slow answers ready until ctx ends, so that the first opening of a page is fast too.
func (p *Pages) warm(ctx context.Context) {
	p.warmOnce(ctx)
	for range wait.Ticks(ctx, warmEvery) {
		p.warmOnce(ctx)
	}
}

func (p *Pages) warmOnce(ctx context.Context) {
	var hosts sync.WaitGroup // most of its work is outside the event loop, and most of the overview's inside
	defer hosts.Wait()
	hosts.Go(func() {
		p.memo.renew(ctx, keyHosts, func(ctx context.Context) (any, error) { return p.copyHosts(ctx) })
	})
	overview, _ := p.ready(ctx, "/", "", p.overviewPage).(overviewView)
	background := edge.Background(ctx) // a request can compute any other page by itself in time
	for _, a := range p.areas {
		for _, v := range a.views {
			if v.warm && v.path != "/{$}" {
				p.ready(background, v.path, "", v.data)
			}
		}
	}
	for _, id := range overview.openRollouts() {
		p.ready(background, "/rollouts/", id, p.rolloutPage)
	}
	p.memo.renew(background, keyDebts, func(ctx context.Context) (any, error) { return p.server.Debts(ctx) })
}

// ready renews the data of the page at path+id.
func (p *Pages) ready(ctx context.Context, path, id string, data func(*http.Request, audit.Actor) (any, error)) any {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, path+id, nil)
	if err != nil {
		return nil // no page has such a path
	}
	r.SetPathValue("id", id)
	return p.memo.renew(ctx, path+id, func(ctx context.Context) (any, error) { return data(r.WithContext(ctx), audit.Actor{}) })
}
