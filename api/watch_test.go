package api_test

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
)

// inTurn serves each request with the next handler, and repeats the last one.
func inTurn(handlers ...http.HandlerFunc) http.HandlerFunc {
	var n atomic.Int64
	return func(w http.ResponseWriter, r *http.Request) { handlers[min(int(n.Add(1)), len(handlers))-1](w, r) }
}

var (
	running = respond(200, `{"id":"r1","state":"running","cursor":7}`)
	failing = respond(500, `{"error":"restarting"}`)
)

func TestWatchOutlastsAFailureAndReturnsTheFinalState(t *testing.T) {
	c := serveSocket(t, inTurn(running, failing, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.RawQuery != "cursor=7&id=r1" {
			t.Errorf("query %q, want the ID and the cursor of the first response", r.URL.RawQuery)
		}
		respond(200, `{"id":"r1","state":"reverted","ended":true}`)(w, r)
	}))
	var events []string
	r, err := c.WatchRollout(t.Context(), "by-name", api.WatchOptions{
		Interval: time.Millisecond,
		OnUpdate: func(d api.RolloutDetail) { events = append(events, string(d.State)) },
		OnRetry:  func(err error) { events = append(events, err.Error()) },
	})
	if err != nil || r.State != api.RolloutReverted || !slices.Equal(events, []string{"running", "restarting", "reverted"}) {
		t.Errorf("got %q, %v after %q", r.State, err, events)
	}
}

func TestWatchGivesUp(t *testing.T) {
	ended := respond(200, `{"id":"r1","ended":true}`)
	if _, err := serveSocket(t, inTurn(failing, ended)).WatchRollout(t.Context(), "r1", api.WatchOptions{}); !errors.As(err, new(*api.StatusError)) {
		t.Errorf("first request failed: got %v", err)
	}
	opts := api.WatchOptions{Interval: time.Millisecond, RetryFor: time.Nanosecond}
	if r, err := serveSocket(t, inTurn(running, failing, ended)).WatchRollout(t.Context(), "r1", opts); err == nil || r.State != api.RolloutRunning {
		t.Errorf("failing for too long: got %q, %v", r.State, err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	opts = api.WatchOptions{Interval: time.Hour, OnUpdate: func(api.RolloutDetail) { cancel() }}
	if r, err := serveSocket(t, running).WatchRollout(ctx, "r1", opts); !errors.Is(err, context.Canceled) || r.ID != "r1" {
		t.Errorf("canceled: got %q, %v", r.ID, err)
	}
}
