package buildcmd

import (
	"context"
	"time"

	"github.com/afloat-project/afloat/internal/base/wait"
)

// outlastStamp waits until the second in which a build began is over. A bundle's creation time has whole seconds,
// orders it among the others and is its package's version. A cached build is faster than that, so the next one
// could otherwise get the same time, and would not count as newer.
func outlastStamp(ctx context.Context, began time.Time) error {
	return wait.Sleep(ctx, time.Second-time.Duration(began.Nanosecond())-time.Since(began))
}
