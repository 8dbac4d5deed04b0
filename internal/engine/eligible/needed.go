package eligible

import (
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// byReport decides a target whose meaning depends on the host's own report. It returns c for other targets.
func byReport(e *Terms, h *inventory.HostStatus, c *choice) *choice {
	t, r := e.Rollout.Policy.Target, &h.Report
	switch outside := e.outsideSubset(h); {
	case !t.PerHost():
		return c
	case outside != "":
		return has(outside)
	case r.Protocol == 1 && t.Name != wire.Always:
		return &choice{block: Blocked(KindAbility, "the agent is upgraded", "the host's agent (version %s) does not report its updates", r.Agent)}
	case t.Name == wire.Always && r.Pending.Kernel == "" && rebootedSince(e.s.Decided(h.ID), e.Rollout.Started):
		return has("has rebooted since this rollout began")
	case t.Action == policy.Reboot:
		c = e.reboot(r)
	case t.Name == wire.Installed:
		c = e.boot(r, r.Pending.Kernel)
	case t.Name == wire.Latest:
		c = e.latest(r)
	case !e.needsRestart(r):
		c = has("no service needs a restart")
	}
	if b := e.stoppedKernel(e.stoppedOn(h), c.Act().Name); b != nil {
		return refusal(b)
	}
	// Otherwise the next update on any host would disrupt it at once, without waves or a schedule.
	if c.block == nil && e.Rollout.Phase == rollout.PhaseComplete {
		return &choice{block: Blocked(KindOver, "you start a new rollout", "still needs a %s, but this rollout has finished", c.act)}
	}
	return c
}

func has(why string) *choice { return &choice{block: Blocked(KindHas, "", "%s", why)} }

// reboot orders a boot into the newest installed kernel. If that one is blocked, so is the reboot:
// the boot loader's default is usually the same kernel.
func (e *Terms) reboot(r *wire.Report) *choice {
	t, pending := e.Rollout.Policy.Target, r.Pending
	c := e.boot(r, pending.Kernel)
	if c.block == nil {
		return c
	}
	if pending.Kernel = ""; t.Name == wire.Needed && !pending.NeedsReboot() {
		return has("needs no reboot")
	}
	if c.block.Kind != KindHas {
		return c
	}
	return order(t, "", "")
}

func (e *Terms) latest(r *wire.Report) *choice {
	release := e.frozenKernel(r)
	switch {
	case release == "":
		return &choice{block: Blocked(KindAbility, "you start a new rollout", "no host of its distribution and kernel flavour had listed its updates when the rollout started").WithCode(reason.NoUpdateList)}
	case kernel.Later(r.Kernel.Release, release):
		return has("already runs a newer kernel than " + release)
	}
	return e.boot(r, release)
}

// boot orders a boot into a release that hosts have reported. "" means that the running one is the newest.
func (e *Terms) boot(r *wire.Report, release string) *choice {
	switch {
	case release == "":
		return has("already runs its newest installed kernel")
	case wire.CheckKernelName(release) != nil:
		return &choice{block: Blocked(KindAbility, "that kernel is removed", "reports the invalid kernel release %.80q", release)}
	}
	t := policy.Target{Action: policy.Kernel, Name: release}
	if bad, blocked := e.s.TargetReverted(t); blocked {
		return &choice{block: Blocked(KindBad, `you run "afloat unblock", or a newer kernel is installed`, "%s was reverted by rollout %s: %s", t, bad.Rollout, bad.Reason).since(bad.Rollout, bad.At)}
	}
	return bootKernel(e.Rollout, t, r.Kernel)
}

// rebootedSince reports whether any rollout has rebooted or replaced a host since a time. h may be nil.
func rebootedSince(h *state.Host, at time.Time) bool {
	for p := range h.Places() {
		rebooted := p.Phase.Exposed() && p.Act != nil && p.Act.Action.EndsBoot()
		if rebooted && !p.Started.Before(at) {
			return true
		}
	}
	return false
}
