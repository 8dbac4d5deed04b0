package polltest

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestWithin(t *testing.T) {
	for _, c := range []struct {
		doneAt, calls int
		want          bool
	}{{1, 1, true}, {3, 3, true}, {5, 5, true}, {6, 5, false}} {
		synctest.Test(t, func(t *testing.T) {
			calls := 0
			got := Within(3*time.Second, time.Second, func() bool { calls++; return calls == c.doneAt })
			if got != c.want || calls != c.calls {
				t.Errorf("got %t after %d calls, want %+v", got, calls, c)
			}
		})
	}
}
