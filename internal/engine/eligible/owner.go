package eligible

import (
	"github.com/afloat-project/afloat/internal/engine/health"
	"github.com/afloat-project/afloat/internal/engine/inventory"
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
	return Blocked(KindObserve, "", "it has no agent: it reboots itself, and asks for leave by FleetLock")
}

// OwnerBlocks is what the host's owner has decided, and what somebody else loaded.
func OwnerBlocks(h *inventory.HostStatus) *Blocker {
	if b := Agentless(h); b != nil {
		return b
	}
	switch {
	case h.Mode != fleet.ModeAct:
		return Blocked(KindObserve, "afloat hosts mode act", "the server keeps it in observe mode")
	case h.Report.Stopped:
		return Blocked(KindStopped, "when its owner removes the stop file", "the stop file is there")
	}
	if name := health.Foreign(h.Report); name != "" {
		return Blocked(KindForeign, "when its owner removes that live patch", "left alone: it carries the live patch %s, which afloat did not load", name)
	}
	if h.Report.Mode != fleet.ModeAct {
		return Blocked(KindObserve, "when its agent has taken the new mode, or its owner raises its ceiling", "its agent is in observe mode")
	}
	return nil
}

// blind says that a crash of the host might go unseen: no data is no good news.
func blind(h *inventory.HostStatus) *Blocker {
	if h.Report.Blind == "" {
		return nil
	}
	return Blocked(KindNoData, "when its agent can see it again", "its crash evidence cannot be seen: %s", state.Clip(h.Report.Blind, state.MaxClaim))
}
