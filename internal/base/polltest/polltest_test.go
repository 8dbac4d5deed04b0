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

func TestEventuallyRestsAfterSlowChecks(t *testing.T) {
	for check, rest := range map[time.Duration]time.Duration{0: 0, 100 * time.Millisecond: 200 * time.Millisecond, 5 * time.Second: time.Second} {
		synctest.Test(t, func(t *testing.T) {
			start, calls := time.Now(), 0
			Eventually(func() bool { time.Sleep(check); calls++; return calls == 2 })
			if got := time.Since(start) - 2*check - Interval; got != rest {
				t.Errorf("rested for %s after a check of %s, want %s", got, check, rest)
			}
		})
	}
}

func TestEventuallyRestsLongerDuringALongWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const check = 10 * time.Millisecond
		var starts []time.Time
		Eventually(func() bool { starts = append(starts, time.Now()); time.Sleep(check); return len(starts) == 20 })
		if got := starts[19].Sub(starts[18]) - check - Interval; got != 8*check {
			t.Errorf("the last rest took %s, want %s", got, 8*check)
		}
	})
}
