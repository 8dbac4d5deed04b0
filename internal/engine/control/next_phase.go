package control

import (
	"cmp"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// nextPhase is the phase that a host of this phase has reached by its report.
func nextPhase(phase rollout.HostPhase, h *state.Host, r *wire.Report) (rollout.HostPhase, string) {
	switch phase {
	case rollout.Failed:
		if h.Excused {
			return rollout.Waiting, "retrying: the host went down, but there is no evidence of a crash"
		}
		return phase, ""
	case rollout.Waiting, rollout.Reverted:
		return phase, ""
	case rollout.Reverting:
		if h.Act != nil {
			return nextPhaseBack(h, r)
		}
		return nextPhaseOff(h, r)
	}
	if h.Act != nil {
		return nextPhaseActing(phase, h, r)
	}
	return nextPhaseLive(phase, h, r)
}

// failureCode classifies the failure of a host that was in a phase, where that decides something.
func failureCode(from rollout.HostPhase, h *state.Host, r *wire.Report) reason.Code {
	switch {
	case from == rollout.Reverting && (h.Act == nil || !h.Act.CalledOff):
		return reason.RevertFailed
	case inventory.Unhealthy(r):
		return reason.RuleUpdateUnhealthy
	}
	return ""
}

// settled says that the host does nothing at the moment, and is back in rotation
// if it was afloat that took it out.
func settled(p wire.Phase) bool {
	return p == wire.PhaseApplied || p == wire.PhaseIdle || p == wire.PhaseReverted
}

// gaveUp says that the host did not do as it was told.
func gaveUp(p wire.Phase) bool { return p == wire.PhaseFailed || p == wire.PhaseRefused }

// runs says that the host runs the live patch that it is told to, or none if that is so.
func runs(h *state.Host, r *wire.Report) bool {
	if h.Live == "" {
		return inventory.Enabled(r.Live) == ""
	}
	return gate.Runs(r, h.Live)
}

func said(r *wire.Report) string { return state.Clip(r.Reason, maxFailure) }

// nextPhaseLive is nextPhase for a host that gets a live patch, or has it.
func nextPhaseLive(phase rollout.HostPhase, h *state.Host, r *wire.Report) (rollout.HostPhase, string) {
	has := h.Live != "" && gate.Runs(r, h.Live)
	switch {
	case phase.Exposed() && has:
	case phase.Exposed() && (r.Phase == wire.PhaseReverted || r.Phase == wire.PhaseIdle):
		return rollout.Failed, "the live patch was unloaded on the host"
	case !phase.Exposed() && has && r.Phase == wire.PhaseApplied:
		return rollout.Soaking, ""
	case gaveUp(r.Phase):
		return rollout.Failed, said(r)
	case !phase.Exposed() && r.Phase == wire.PhaseApplying:
		return rollout.Applying, ""
	}
	return phase, ""
}

// nextPhaseOff is nextPhase for a host whose live patch comes off.
func nextPhaseOff(h *state.Host, r *wire.Report) (rollout.HostPhase, string) {
	switch {
	case runs(h, r), gaveUp(r.Phase) && inventory.Enabled(r.Live) == "":
		return rollout.Reverted, said(r)
	case r.Phase == wire.PhaseRefused && r.Generation >= h.Generation: // its publisher keeps it at a level, for instance
		return rollout.Failed, revertFailure(r.Reason)
	}
	return rollout.Reverting, ""
}

// nextPhaseActing is nextPhase for a host that was ordered to act.
func nextPhaseActing(phase rollout.HostPhase, h *state.Host, r *wire.Report) (rollout.HostPhase, string) {
	if phase.Exposed() {
		if why := h.Act.Astray(*r); why != "" {
			return rollout.Failed, why
		}
		// The agent goes on checking its health after an update. A live patch's failure is not the update's.
		if h.Act.Action == wire.ActionPackages && r.Phase == wire.PhaseFailed && r.Nonce == h.Act.Nonce && !h.Act.CalledOff && inventory.Unhealthy(r) {
			return rollout.Failed, said(r)
		}
		if h.Act.Action == wire.ActionVendor && r.Phase == wire.PhaseFailed && r.Nonce == h.Act.Nonce {
			return rollout.Failed, said(r)
		}
		return phase, ""
	}
	to, acting := inventory.ActionPhase(r.Phase)
	switch {
	case gaveUp(r.Phase):
		return rollout.Failed, said(r)
	case settled(r.Phase) && h.Act.Done(*r) && (h.Live == "" || gate.Runs(r, h.Live)):
		return rollout.Soaking, ""
	case settled(r.Phase) && r.Nonce == h.Act.Nonce && h.Act.Astray(*r) != "":
		return rollout.Failed, h.Act.Astray(*r)
	case acting && rollout.CanMove(phase, to):
		return to, ""
	}
	return phase, ""
}

// nextPhaseBack is nextPhase for a host on its way back from an action.
func nextPhaseBack(h *state.Host, r *wire.Report) (rollout.HostPhase, string) {
	acted := r.Nonce == h.Act.Nonce
	if !h.Act.CalledOff { // it goes back by another action
		switch {
		case settled(r.Phase) && h.Act.Done(*r):
			return rollout.Reverted, said(r)
		case gaveUp(r.Phase), settled(r.Phase) && acted && h.Act.Astray(*r) != "":
			return rollout.Failed, revertFailure(cmp.Or(r.Reason, h.Act.Astray(*r)))
		}
		return rollout.Reverting, ""
	}
	switch {
	case !acted && (gaveUp(r.Phase) || settled(r.Phase)):
		return rollout.Reverted, said(r)
	case acted && !h.Act.Reversible() && (settled(r.Phase) && runs(h, r) || gaveUp(r.Phase) && !r.Out): // nothing to go back to
		return rollout.Reverted, said(r)
	case acted && h.Act.Reversible() && settled(r.Phase):
		return rollout.Soaking, "the host made the change before it was canceled"
	case acted && (h.Act.Action == wire.ActionPackages || h.Act.Action == wire.ActionVendor) && gaveUp(r.Phase): // a revert then orders the undo
		return rollout.Failed, said(r)
	}
	return rollout.Reverting, ""
}

// maxFailure limits the stored reason of a host's failure. Its cause, such as a line of a unit's log, comes last.
const maxFailure = 500

// revertFailure returns the stored reason of a host whose revert failed.
func revertFailure(cause string) string { return state.Clip(state.RevertFailure+cause, maxFailure) }
