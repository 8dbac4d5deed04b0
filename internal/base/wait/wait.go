// Package wait sleeps and repeats work until a context ends.
package wait

import (
	"context"
	"math/rand/v2"
	"time"
)

// Sleep waits for d or until ctx ends. It returns ctx's cause, which is nil while ctx is live.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return context.Cause(ctx)
}

// Signal sets a signal, which is a channel of size 1. It never blocks.
func Signal(signal chan<- struct{}) {
	select {
	case signal <- struct{}{}:
	default: // it is set already
	}
}

// For waits for a signal, for d, or until ctx ends. It reports whether the signal came.
func For(ctx context.Context, signal <-chan struct{}, d time.Duration) bool {
	select {
	case <-signal:
		return true
	case <-ctx.Done():
	case <-time.After(d):
	}
	return false
}

// Ticks yields once per interval until ctx ends. The first time is after one interval.
func Ticks(ctx context.Context, interval time.Duration) func(yield func() bool) {
	return func(yield func() bool) {
		tick := time.NewTicker(interval)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
			}
			if !yield() {
				return
			}
		}
	}
}

// Poll yields at once, even if ctx has ended, and then like Ticks.
func Poll(ctx context.Context, interval time.Duration) func(yield func() bool) {
	return func(yield func() bool) {
		if yield() {
			Ticks(ctx, interval)(yield)
		}
	}
}

// started is the origin of Aligned.
var started = time.Now()

// Aligned returns the time until the next multiple of an interval since this process started. Loops that sleep for so long
// wake together, and waking an idle process costs more than most of them do.
func Aligned(interval time.Duration) time.Duration {
	if interval <= 0 {
		return interval
	}
	return interval - time.Since(started)%interval
}

// Jitter varies a period by 10%, so that a fleet does not reach an outside service at once.
func Jitter(d time.Duration) time.Duration { return d - d/10 + rand.N(d/5+1) }
