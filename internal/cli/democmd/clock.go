package democmd

import (
	"sync/atomic"
	"time"

	"github.com/afloat-project/afloat/internal/base/clock"
)

// virtualClock starts in the past and moves only when it is set. After goLive it shows the real time.
type virtualClock struct {
	start time.Time
	past  atomic.Pointer[time.Time] // nil once it is live
}

func newVirtualClock(start time.Time) *virtualClock {
	c := &virtualClock{start: start}
	c.set(start)
	return c
}

func (c *virtualClock) set(t time.Time) { c.past.Store(&t) }

func (c *virtualClock) goLive() { c.past.Store(nil) }

func (c *virtualClock) now() time.Time {
	if t := c.past.Load(); t != nil {
		return *t
	}
	return time.Now().UTC()
}

func (c *virtualClock) forServer() *clock.Clock {
	return &clock.Clock{Boot: "demo", Wall: c.now, Up: func() time.Duration { return c.now().Sub(c.start) }}
}

// daysBefore returns 08:00 UTC of the nth day before today.
func daysBefore(today time.Time, n int) time.Time {
	return today.Truncate(24*time.Hour).AddDate(0, 0, -n).Add(8 * time.Hour)
}
