package view

import (
	"context"
	"errors"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/afloat-project/afloat/internal/server/edge"
)

// warmEvery is how often the pages renew their answers.
const warmEvery = 5 * time.Second

// TestCache: what takes long is asked for once for all who look, until somebody changes something.
func TestCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Cache[any]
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
			if got, err := m.Get("/", nil, ask(takes)); got != want || err != nil {
				t.Errorf("got answer %v, %v, want %d", got, err, want)
			}
		}
		get(time.Millisecond, 1)
		get(time.Millisecond, 2)
		get(time.Second, 3)
		get(time.Second, 3)
		m.Renew(t.Context(), "/", withContext(ask(time.Second))) // too early
		get(time.Second, 3)
		time.Sleep(15 * time.Second)
		m.Renew(t.Context(), "/", withContext(ask(time.Second)))
		get(time.Second, 4)
		time.Sleep(warmFor)
		get(time.Second, 5)
		m.Forget()
		get(time.Second, 6)
	})
}

// A warm answer must outlast both the next round of renewals and any number of other pages.
func TestWarmAnswersStay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Cache[any]
		m.Renew(t.Context(), "/", func(context.Context) (any, error) { time.Sleep(2 * slowAnswer); return "warm", nil })
		time.Sleep(2 * warmEvery)
		for i := range 2 * maxAnswers {
			m.of(strconv.Itoa(i))
		}
		fresh := func() (any, error) { return "fresh", nil }
		if got, _ := m.Get("/", nil, fresh); got != "warm" {
			t.Errorf("a request computes a %v answer", got)
		}
		m.Renew(t.Context(), "/", withContext(fresh))
		if got, _ := m.Get("/", nil, fresh); got != "fresh" {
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
		var m Cache[any]
		for _, background := range []bool{false, true} {
			m.Renew(t.Context(), "/", func(ctx context.Context) (any, error) {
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
		var m Cache[any]
		slow := func() (any, error) { time.Sleep(2 * slowAnswer); return "slow", nil }
		if _, err := m.Get("/", nil, slow); err != nil {
			t.Fatal(err)
		}
		m.Renew(t.Context(), "/", withContext(slow))
		if time.Sleep(warmEvery); !m.Ready("/") {
			t.Error("the answer expired before the next renewal")
		}
	})
}

func TestCacheWithFixedLife(t *testing.T) {
	now, computed := time.Unix(1, 0), 0
	c := Cache[int]{Life: time.Minute, Clock: func() time.Time { return now }}
	for i, step := range []struct {
		after time.Duration
		valid bool
		err   error
		want  int
	}{{0, true, nil, 1}, {time.Second, true, nil, 1}, {0, false, nil, 2}, {time.Minute, true, nil, 3}, {time.Minute, true, context.Canceled, 3}, {0, true, nil, 5}} {
		now = now.Add(step.after)
		_, err := c.Get("", func(int) bool { return step.valid }, func() (int, error) { computed++; return computed, step.err })
		if got := c.Last(""); got != step.want || !errors.Is(err, step.err) {
			t.Errorf("step %d: answer %d, %v; want %d, %v", i, got, err, step.want, step.err)
		}
	}
}
