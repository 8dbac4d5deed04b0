package edge

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// TestQuestionsLeaveTime: however many people ask, the owner has most of its time for hosts.
func TestQuestionsLeaveTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, end := context.WithCancel(t.Context())
		q, answers := new(QueryThrottle), make(chan time.Duration, 10_000)
		for range 50 {
			go func() {
				for {
					answered, err := q.Turn(ctx)
					if err != nil {
						return
					}
					time.Sleep(10 * time.Millisecond)
					answers <- 10 * time.Millisecond
					q.NoteOtherWork()
					answered(10 * time.Millisecond)
				}
			}()
		}
		time.Sleep(time.Minute)
		end()
		synctest.Wait()
		if busy := time.Duration(len(answers)) * 10 * time.Millisecond; busy < 15*time.Second || busy > 16*time.Second {
			t.Errorf("answers took %s of a minute", busy)
		}
		time.Sleep(time.Second)
	})
}

// A user's query does not wait for the pause after a background query, and both together keep to the limit.
func TestBackgroundQueriesYield(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q QueryThrottle
		start := time.Now()
		run := func(ctx context.Context, takes time.Duration) (began time.Duration) {
			answered, err := q.Turn(ctx)
			if err != nil {
				t.Fatal(err)
			}
			began = time.Since(start)
			time.Sleep(takes)
			q.NoteOtherWork()
			answered(takes)
			return began
		}
		background := Background(t.Context())
		run(background, time.Second)
		if began := run(t.Context(), time.Second); began != time.Second {
			t.Errorf("the user's query began after %s, want 1s", began)
		}
		if began := run(background, 0); began != 8*time.Second {
			t.Errorf("after 2s of queries, the next background query began after %s, want 8s", began)
		}
	})
}

// Pages that are opened in a row do not wait for each other, but a flood does after one burst.
func TestBurst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q QueryThrottle
		time.Sleep(time.Hour) // saves up nothing
		const takes = 200 * time.Millisecond
		var waits []time.Duration
		for range 8 {
			asked := time.Now()
			answered, err := q.Turn(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			waits = append(waits, time.Since(asked))
			time.Sleep(takes)
			q.NoteOtherWork()
			answered(takes)
		}
		if want := []time.Duration{0, 0, 0, 0, 0, 0, 3 * takes, 3 * takes}; !slices.Equal(waits, want) {
			t.Errorf("the queries waited %v, want %v", waits, want)
		}
	})
}

func TestAbandonedRequestGetsNoTurn(t *testing.T) {
	var q QueryThrottle
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for range 100 {
		if _, err := q.Turn(ctx); !errors.Is(err, context.Canceled) {
			t.Fatalf("got a turn: %v", err)
		}
	}
}

// Users' queries get all of an idle event loop, but background queries do not. The limit returns with other work.
func TestIdleLoopIsNotRationed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q QueryThrottle
		minuteOfQueries := func(ctx context.Context, meanwhile func()) time.Duration {
			start := time.Now()
			for range 600 {
				answered, err := q.Turn(ctx)
				if err != nil {
					t.Fatal(err)
				}
				time.Sleep(100 * time.Millisecond)
				meanwhile()
				answered(100 * time.Millisecond)
			}
			return time.Since(start).Round(time.Minute)
		}
		got := []time.Duration{minuteOfQueries(t.Context(), func() {}), minuteOfQueries(Background(t.Context()), func() {}), minuteOfQueries(t.Context(), q.NoteOtherWork)}
		if want := []time.Duration{time.Minute, 4 * time.Minute, 4 * time.Minute}; !slices.Equal(got, want) {
			t.Errorf("the queries took %v, want %v", got, want)
		}
	})
}
