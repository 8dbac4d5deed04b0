package executor

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/host/probe"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// afterRevert finds out whether a host has recovered from a live patch that failed its health checks.
type afterRevert struct {
	generation uint64 // of the last order that was looked at
	down       atomic.Pointer[wire.Down]
	running    sync.WaitGroup
}

// checkAfterRevert starts the look once the agent has reverted the patch.
func (h *Executor) checkAfterRevert(ctx context.Context, a converge.Action) {
	r, j := h.hands.afterRevert, &h.Journal.State
	d := j.Desired
	patches := d.Action == wire.ActionLive || d.Action == wire.ActionVendor
	revertedAsUnhealthy := a.Kind == converge.Wait && a.Phase == wire.PhaseFailed && a.Code == reason.RuleUpdateUnhealthy
	needsLook := patches && revertedAsUnhealthy && r.generation != d.Generation
	if !needsLook || !h.checksHealth() {
		return
	}
	r.generation = d.Generation
	r.down.Store(nil)
	before := h.hands.trials.before.probes
	r.running.Go(func() {
		for until := time.Now().Add(h.hands.within / checkGraceShare); ; {
			results, _ := h.hands.checks.Probe(ctx, h.config, true) // a probe that cannot run shows nothing
			wrong := slices.Concat(probe.Broken(before, results), h.failingChecks(ctx, d.Checks))
			if len(wrong) > 0 && time.Now().After(until) && ctx.Err() == nil {
				r.down.Store(&wire.Down{Nonce: d.Nonce, Generation: d.Generation, Symptom: wire.Line(strings.Join(wrong, "; "), wire.MaxSymptom), Undo: wire.UndoDidNotHelp})
				return
			}
			if len(wrong) == 0 || wait.Sleep(ctx, h.hands.within/checkRetryShare) != nil {
				return
			}
		}
	})
}

// DownAfterRevert returns Report.Down for a live patch. It ends with the order that follows the cancellation.
func (h *Executor) DownAfterRevert() wire.Down {
	if d := h.hands.afterRevert.down.Load(); d != nil && h.Journal.State.Desired.Generation <= d.Generation+1 {
		return *d
	}
	return wire.Down{}
}
