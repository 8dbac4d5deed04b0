package wait

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestSleep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		late, start := errors.New("late"), time.Now()
		ctx, cancel := context.WithTimeoutCause(t.Context(), 3*time.Second, late)
		defer cancel()
		if err := Sleep(ctx, time.Second); err != nil || time.Since(start) != time.Second {
			t.Errorf("got %v after %s, want nil after 1s", err, time.Since(start))
		}
		if err := Sleep(ctx, time.Hour); !errors.Is(err, late) || time.Since(start) != 3*time.Second {
			t.Errorf("got %v after %s, want the cause after 3s", err, time.Since(start))
		}
	})
}

func TestTicksAndPoll(t *testing.T) {
	for _, c := range []struct {
		name  string
		loop  func(context.Context, time.Duration) func(func() bool)
		limit int
		want  []int
	}{
		{"Ticks", Ticks, 9, []int{2, 4}},
		{"Ticks with break", Ticks, 1, []int{2}},
		{"Poll", Poll, 9, []int{0, 2, 4}},
		{"Poll with break", Poll, 1, []int{0}},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			var got []int
			start := time.Now()
			for range c.loop(ctx, 2*time.Second) {
				if got = append(got, int(time.Since(start).Seconds())); len(got) == c.limit {
					break
				}
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("%s yielded at seconds %v, want %v", c.name, got, c.want)
			}
		})
	}
}
