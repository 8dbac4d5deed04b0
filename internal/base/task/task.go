// Package task has the helpers that the server's background loops share.
package task

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"time"

	"github.com/afloat-project/afloat/internal/base/wait"
)

// Sleep waits, and says false when ctx has ended.
func Sleep(ctx context.Context, d time.Duration) bool { return wait.Sleep(ctx, d) == nil }

// Recover calls fn, and logs and returns a panic as an error.
func Recover(log *slog.Logger, fn func()) (err error) {
	defer func() {
		if p := recover(); p != nil {
			log.Error("internal error", "panic", p, "stack", string(debug.Stack()))
			err = fmt.Errorf("internal error: %v (the server log has the stack trace)", p)
		}
	}()
	fn()
	return nil
}

// restartDelay is the pause before a background loop starts again.
const restartDelay = 10 * time.Second

// Supervise runs a background loop until ctx ends. It starts the loop again after a
// panic, and after a return, which follows from a panic in one of its queries.
func Supervise(ctx context.Context, log *slog.Logger, loop func(context.Context)) {
	for again := true; again; again = Sleep(ctx, restartDelay) {
		_ = Recover(log, func() { loop(ctx) })
	}
}

// Cause is why a server ended, nil if it was told to.
func Cause(ctx context.Context) error {
	if cause := context.Cause(ctx); !errors.Is(cause, context.Canceled) {
		return fmt.Errorf("run server: %w", cause)
	}
	return nil
}
