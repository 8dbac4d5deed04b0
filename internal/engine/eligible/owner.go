package eligible

import (
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// enrolledByLock is the label of hosts without an agent.
const enrolledByLock = "fleetlock"

// Agentless says that no rollout can do anything for the host, nil if one may.
func Agentless(h *inventory.HostStatus) *Blocker {
	if h.Labels[enrolledByLock] == "" {
		return nil
	}
	return Blocked(KindObserve, "", "has no agent: the host reboots itself, coordinated through FleetLock").WithCode(reason.NoAgent)
}

// OwnerBlocks is what the host's owner has decided, and what somebody else loaded.
func OwnerBlocks(h *inventory.HostStatus) *Blocker {
	if b := Agentless(h); b != nil {
		return b
	}
	switch {
	case h.Shared:
		return Blocked(KindObserve, `only one machine is left; run "afloat-agent join" with a join token on each copy, or switch the copies off`,
			"several machines use the host's identity").WithCode(reason.IdentityShared)
	case h.Mode != fleet.ModeAct:
		return Blocked(KindObserve, `you run "afloat host mode act `+h.Handle()+`"`, "set to observe mode on the server")
	case h.Report.Stopped:
		return Blocked(KindStopped, "the host's administrator removes the stop file", "stopped by the stop file on the host")
	}
	if name := gate.Foreign(h.Report); name != "" {
		return Blocked(KindForeign, "the host's administrator unloads that live patch", "runs live patch %s, which afloat did not load", name)
	}
	if h.Report.Mode != fleet.ModeAct {
		return Blocked(KindObserve, "the agent picks up the new mode, or the host's administrator allows act mode in the agent's settings", "the agent is in observe mode")
	}
	return nil
}

// Paused returns a blocker if an operator has paused the host.
func Paused(h *inventory.HostStatus) *Blocker {
	if h.Pause == nil {
		return nil
	}
	return Blocked(KindObserve, `the pause ends, or you run "afloat host resume `+h.Handle()+`"`, "the host is %s", h.Pause).WithCode(reason.HostPaused)
}

// NotReady returns what keeps a host from every rollout of a target, whatever it needs, or nil. Admission and
// forecasts both ask it. halted is set if the host may observe only because of the emergency stop, and so keeps its place.
func NotReady(h *inventory.HostStatus, target *policy.Target, halted bool) *Blocker {
	if b := OwnerBlocks(h); b != nil && (b.Kind != KindObserve || !halted) {
		return b
	}
	if h.Report.Blind == "" || target.Userspace() { // health checks judge updates and restarts
		return nil
	}
	return Blocked(KindNoData, "crash detection works again", "the agent cannot detect crashes: %s", state.Clip(h.Report.Blind, state.MaxClaim))
}
