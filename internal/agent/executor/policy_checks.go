package executor

import (
	"context"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// These divide the setting verify-within. The comments give the result for its default.
const (
	checkGraceShare = 20  // 30 s: how long a check must fail to count, and how long a pass counts
	checkRetryShare = 200 // 3 s: the pause after a failure
)

// PolicyChecks returns whether the agent runs the checks of policies.
func (h *Executor) PolicyChecks() wire.CheckSupport {
	if h.hands.NoPolicyChecks || h.hands.checks == nil {
		return wire.ChecksOff
	}
	return wire.ChecksOn
}

// failingChecks runs a policy's checks, unless they are turned off. It may run beside Step.
func (h *Executor) failingChecks(ctx context.Context, all wire.HealthChecks) []string {
	if len(all) == 0 || h.PolicyChecks() == wire.ChecksOff {
		return nil
	}
	return h.hands.checks.PolicyChecks(ctx, all)
}

// FailsChecks reports whether any of some checks fails now.
func (h *Executor) FailsChecks(ctx context.Context, all wire.HealthChecks) bool {
	return len(h.failingChecks(ctx, all)) > 0
}

// runCheck carries out a Check.
func (h *Executor) runCheck(ctx context.Context, task *converge.CheckTask) {
	last, within := &h.hands.seen.checked, h.hands.within
	result := converge.Checked{CheckRun: task.CheckRun}
	if h.PolicyChecks() == wire.ChecksOff && task.Stage != converge.AfterChange {
		*last = converge.Checked{CheckRun: task.CheckRun, Final: true, Failed: "policy checks are turned off on the host"}
		return
	}
	if task.Stage != converge.AfterDrain || !h.drainStoppedUnits() {
		result.Failed = strings.Join(h.failingChecks(ctx, task.Checks), "; ")
	}
	now, err := h.machine.Uptime()
	if err != nil || ctx.Err() != nil {
		return
	}
	if last.CheckRun != task.CheckRun || last.Failed == "" {
		h.hands.failingSince = now
	}
	if result.Again = now + max(time.Second, within/checkGraceShare); result.Failed != "" {
		result.Again = now + within/checkRetryShare
		// Services may still be starting after a boot, or already stopping before one.
		result.Final = now-h.hands.failingSince >= within/checkGraceShare && now >= within && h.machine.Going(ctx) == ""
	}
	*last = result
}

// drainStoppedUnits reports whether the drain has stopped services, which the agent starts again before it verifies the host.
func (h *Executor) drainStoppedUnits() bool {
	units, _ := h.hands.Rotation.Halted() // after an error the checks run, which is the safe side
	return len(units) > 0
}

// failingAfterAction returns the checks of the newest action that keep the host out of rotation.
// forgiven reports whether some fail that no longer do.
func (h *Executor) failingAfterAction(ctx context.Context, probingFor time.Duration) (failing []string, forgiven bool) {
	of := h.Journal.State.ActionChecks
	failing = h.failingChecks(ctx, of.Checks)
	if len(failing) > 0 && h.watchSettings().Forgives(of, probingFor) {
		h.log.Warn("the policy's checks still fail, as before the change", "checks", failing)
		return nil, true
	}
	return failing, false
}
