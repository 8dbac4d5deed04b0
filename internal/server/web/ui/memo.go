package ui

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/model/audit"
)

// memo keeps what pages show of a large fleet for a while: all who look at a page, and the page itself
// that is sent anew again and again, share one answer. What takes little time is asked for each time.
type memo struct {
	mu   sync.Mutex
	kept map[string]*answer
}

type answer struct {
	mu           sync.Mutex
	value        any
	renew, until time.Time
}

const (
	dear     = 50 * time.Millisecond // what takes longer is kept
	keptFor  = 20                    // times as long as it took, so that pages take a twentieth of the time at most
	keptMost = 100                   // answers
)

// get returns the answer that is kept, or asks for it. Who comes meanwhile waits for the same one.
func (m *memo) get(key string, ask func() (any, error)) (any, error) {
	a := m.of(key)
	a.mu.Lock()
	defer a.mu.Unlock()
	start := time.Now()
	if start.Before(a.until) {
		return a.value, nil
	}
	value, err := ask()
	if took := time.Since(start); err == nil && took > dear {
		a.keep(value, took)
	}
	return value, err
}

// renew asks anew for an answer that is kept and half over, so that nobody waits for it.
func (m *memo) renew(key string, ask func() (any, error)) {
	a := m.of(key)
	a.mu.Lock()
	fresh := time.Now().Before(a.renew)
	a.mu.Unlock()
	if fresh {
		return
	}
	start := time.Now()
	value, err := ask()
	if took := time.Since(start); err == nil && took > dear {
		a.mu.Lock()
		a.keep(value, took)
		a.mu.Unlock()
	}
}

func (a *answer) keep(value any, took time.Duration) {
	life, now := min(keptFor*took, time.Minute), time.Now()
	a.value, a.renew, a.until = value, now.Add(life/2), now.Add(life)
}

func (m *memo) of(key string) *answer {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.kept == nil || len(m.kept) >= keptMost {
		m.kept = map[string]*answer{}
	}
	if m.kept[key] == nil {
		m.kept[key] = &answer{}
	}
	return m.kept[key]
}

// forget follows whatever a person has changed, by a page or a command: all are to see that.
func (m *memo) forget() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.kept = nil
}

const warmEvery = 5 * time.Second

// warm keeps the pages ready that people open first: Now, and the rollouts that are under way.
func (p *Pages) warm(ctx context.Context) {
	var now api.Overview
	for range wait.Ticks(ctx, warmEvery) {
		if fresh, is := p.ready(ctx, "/", "", p.nowPage).(api.Overview); is {
			now = fresh
		}
		for _, r := range now.Running {
			p.ready(ctx, "/rollouts/", r.ID, p.rolloutPage)
		}
	}
}

// ready asks for what a page shows before anybody does, nil if it is known.
func (p *Pages) ready(ctx context.Context, path, id string, data func(*http.Request, audit.Actor) (any, error)) (value any) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, path+id, nil)
	if err != nil {
		return nil // it is no path of ours
	}
	r.SetPathValue("id", id)
	p.memo.renew(path+id, func() (any, error) {
		value, err = data(r, audit.Actor{})
		return value, err
	})
	return value
}
