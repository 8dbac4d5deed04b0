package ui

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server/edge"
)

// Keys of data that several pages share. A page's own key is its URL.
const (
	keyHosts    = "hosts"
	keyDebts    = "debts"
	keyNeeds    = "needs"
	keyOverview = "/"
)

const warmEvery = 5 * time.Second

// largeFleet is the number of hosts above which slow data arrives with a page's first live update.
const largeFleet = 5000

// deferred reports whether a page should open without its data, because that is not ready and would take seconds.
// The navigation and the emergency stop then work at once.
func (p *Pages) deferred(r *http.Request, v viewRoute) bool {
	key := v.shared
	if v.warm && r.URL.RawQuery == "" {
		key = r.URL.Path
	}
	if v.slow {
		key = r.URL.RequestURI()
	}
	if !v.live || key == "" || p.memo.Ready(memoKey(r.Context(), key)) {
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
	p.noteBundles(ctx)
	_, _ = p.setupProgress(ctx) // it updates inSetup; after an error, the next call tries again
	var hosts sync.WaitGroup    // most of its work is outside the event loop, and most of the overview's inside
	defer hosts.Wait()
	hosts.Go(func() {
		p.memo.Renew(ctx, keyHosts, func(ctx context.Context) (any, error) { return p.copyHosts(ctx) })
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
	p.memo.Renew(background, keyNeeds, func(ctx context.Context) (any, error) { return p.allNeeds(ctx) })
	p.memo.Renew(background, keyDebts, func(ctx context.Context) (any, error) { return p.server.Debts(ctx) })
}

// ready renews the data of the page at path+id.
func (p *Pages) ready(ctx context.Context, path, id string, data func(*http.Request, audit.Actor) (any, error)) any {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, path+id, nil)
	if err != nil {
		return nil // no page has such a path
	}
	r.SetPathValue("id", id)
	return p.memo.Renew(ctx, path+id, func(ctx context.Context) (any, error) { return data(r.WithContext(ctx), audit.Actor{}) })
}
