package agent

import (
	"context"
	"time"

	"github.com/afloat-project/afloat/internal/base/wait"
)

// followRole keeps the fact host.role current until ctx ends.
func (a *Agent) followRole(ctx context.Context) {
	for failed, reported := false, ""; ; {
		role, err := a.host.Role(ctx)
		if ctx.Err() != nil {
			return
		}
		if err != nil && !failed {
			a.o.Log.Warn("cannot tell whether the host is active", "err", err)
		}
		failed = err != nil
		a.role.Store(&role)
		if role != reported {
			reported = role
			wait.Signal(a.checkDone) // sends a report
		}
		again := a.o.Timing.Look
		if role == "" && !failed { // most hosts have no hook, and should stay idle
			again = time.Minute
		}
		if wait.Sleep(ctx, wait.Aligned(again)) != nil {
			return
		}
	}
}
