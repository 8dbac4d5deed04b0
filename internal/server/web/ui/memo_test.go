package ui

import (
	"context"
	"net/http"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/server/edge"
)

// TestMemo: what takes long is asked for once for all who look, until somebody changes something.
func TestMemo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m memo
		asked := 0
		ask := func(takes time.Duration) func() (any, error) {
			return func() (any, error) {
				time.Sleep(takes)
				asked++
				return asked, nil
			}
		}
		get := func(takes time.Duration, want int) {
			t.Helper()
			if got, err := m.get("/", ask(takes)); got != want || err != nil {
				t.Errorf("got answer %v, %v, want %d", got, err, want)
			}
		}
		get(time.Millisecond, 1)
		get(time.Millisecond, 2)
		get(time.Second, 3)
		get(time.Second, 3)
		m.renew(t.Context(), "/", withContext(ask(time.Second))) // too early
		get(time.Second, 3)
		time.Sleep(15 * time.Second)
		m.renew(t.Context(), "/", withContext(ask(time.Second)))
		get(time.Second, 4)
		time.Sleep(warmFor)
		get(time.Second, 5)
		m.forget()
		get(time.Second, 6)
	})
}

// TestCommandsAreSeenAtOnce: pages that are kept for a while show what somebody has done by a command.
func TestCommandsAreSeenAtOnce(t *testing.T) {
	p := newPages(t, nil)
	for call, want := range map[[2]string]string{{http.MethodGet, api.PathTokens}: "old", {http.MethodPost, api.PathTokens}: "new"} {
		p.memo.of("/").keep("old", time.Minute)
		if w := callAPI(p, call[0], call[1], []byte("{}")); w.Code != http.StatusOK {
			t.Fatalf("%s: %d %s", call, w.Code, w.Body)
		}
		if got, err := p.memo.get("/", func() (any, error) { return "new", nil }); got != want || err != nil {
			t.Errorf("after %s, pages show what is %v (%v), want %s", call, got, err, want)
		}
	}
}

// A warm answer must outlast both the next round of renewals and any number of other pages.
func TestWarmAnswersStay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m memo
		m.renew(t.Context(), "/", func(context.Context) (any, error) { time.Sleep(2 * dear); return "warm", nil })
		time.Sleep(2 * warmEvery)
		for i := range 2 * keptMost {
			m.of(strconv.Itoa(i))
		}
		fresh := func() (any, error) { return "fresh", nil }
		if got, _ := m.get("/", fresh); got != "warm" {
			t.Errorf("a request computes a %v answer", got)
		}
		m.renew(t.Context(), "/", withContext(fresh))
		if got, _ := m.get("/", fresh); got != "fresh" {
			t.Errorf("an answer that has become fast is still %v", got)
		}
	})
}

func withContext(ask func() (any, error)) func(context.Context) (any, error) {
	return func(context.Context) (any, error) { return ask() }
}

// After a start, the first visitor shares the answer that is being prepared, so that must not be
// in the background. Later renewals are, and no visitor waits for them.
func TestMissingAnswerIsComputedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m memo
		for _, background := range []bool{false, true} {
			m.renew(t.Context(), "/", func(ctx context.Context) (any, error) {
				if got := edge.IsBackground(ctx); got != background {
					t.Errorf("in the background: %v, want %v", got, background)
				}
				a := m.of("/")
				free := a.mu.TryLock()
				if free {
					a.mu.Unlock()
				}
				if free != background {
					t.Errorf("a visitor passes the renewal: %v, want %v", free, background)
				}
				time.Sleep(time.Second)
				return "prepared", nil
			})
			time.Sleep(15 * time.Second)
		}
	})
}

// A warm answer that a request computed lives as long as any other.
func TestWarmAnswerOfRequestStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m memo
		slow := func() (any, error) { time.Sleep(2 * dear); return "slow", nil }
		if _, err := m.get("/", slow); err != nil {
			t.Fatal(err)
		}
		m.renew(t.Context(), "/", withContext(slow))
		if time.Sleep(warmEvery); !m.prompt("/") {
			t.Error("the answer expired before the next renewal")
		}
	})
}
