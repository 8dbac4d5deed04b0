package wait

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestSignalAndFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		signal, start := make(chan struct{}, 1), time.Now()
		Signal(signal)
		Signal(signal) // merges with the first
		for _, c := range []struct {
			limit, elapsed time.Duration
			want           bool
		}{{time.Second, 0, true}, {time.Second, time.Second, false}, {time.Hour, 3 * time.Second, false}} {
			if got := For(ctx, signal, c.limit); got != c.want || time.Since(start) != c.elapsed {
				t.Errorf("got %t after %s, want %+v", got, time.Since(start), c)
			}
		}
	})
}
