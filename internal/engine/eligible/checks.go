package eligible

import (
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// CannotCheck returns why an agent does not run the checks of policies, or nil if it does.
func CannotCheck(support wire.CheckSupport) *Blocker {
	switch support {
	case wire.ChecksOn:
		return nil
	case "":
		return Blocked(KindAbility, "you upgrade afloat-agent on the host", "the agent is too old to run the policy's checks").WithCode(reason.AgentTooOld)
	}
	return Blocked(KindAbility, `the host's administrator sets "policy-checks: true", or you give the host a policy without checks`,
		"the policy has checks, and they are turned off on the host (policy-checks: false)").WithCode(reason.PolicyChecksOff)
}

// uncheckable returns why the policy's checks, or a failed configuration test, keep a host from starting, or nil.
func (e *Terms) uncheckable(h *inventory.HostStatus) *Blocker {
	if len(e.Rollout.Policy.Checks) > 0 {
		if b := CannotCheck(h.Report.PolicyChecks); b != nil {
			return b
		}
	}
	f := e.failedChecks(e.s.Decided(h.ID))
	if f == nil || f.Retry.IsZero() {
		return nil
	}
	skipsWait := f.Repairable(e.Rollout, h.ID) || e.retriesHost(f.Rollout, f.At, f.Tries)
	if skipsWait {
		return nil
	}
	b := Blocked(KindFailed, "afloat tries again", "skipped for now: %s", f.Reason).WithCode(reason.HostSetAside)
	b.Until = f.Retry
	return b
}

// retriesHost reports whether the rollout is the next run after a package rollout that has set a host aside for
// a fault that may have passed. The host then need not wait for its retry.
func (e *Terms) retriesHost(setAsideBy string, at time.Time, tries int) bool {
	by := e.s.Rollout(setAsideBy)
	samePackagePolicy := by != nil && len(by.Sets) > 0 && by.Continues(e.Rollout)
	return samePackagePolicy && e.Rollout.IsNextRun(by.ID, at, tries)
}

// failedChecks returns nil unless the rollout's policy has set the host aside. h may be nil.
func (e *Terms) failedChecks(h *state.Host) *state.FailedChecks {
	if h == nil {
		return nil
	}
	return h.FailedChecks.Of(e.Rollout.Policy)
}
