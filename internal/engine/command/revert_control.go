package command

import (
	"errors"
	"fmt"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
)

// ControlsRevert reports whether a command can apply to the revert of a rollout. stopped is eligible.RevertStopped.
// A revert that only waits for offline hosts, after it has finished, can still be called off.
func ControlsRevert(v state.Verb, r *rollout.Rollout, stopped bool) bool {
	switch v {
	case state.Pause:
		return r.TakesBack() && r.Back.Paused == "" && r.Phase != rollout.PhaseReverted
	case state.Resume:
		return stopped
	}
	return v == state.Abort && r.TakesBack()
}

// StopRevertHint returns the next step for an operator whose pause or abort has left a revert running.
func StopRevertHint(v state.Verb, id string) string {
	if v == state.Pause {
		return fmt.Sprintf(`to pause the revert, run "afloat rollout pause %s --stop-revert"`, id)
	}
	return fmt.Sprintf(`to call the revert off, run "afloat rollout abort %s --stop-revert"`, id)
}

// KeepRevertFlag returns what a suggested pause or abort needs so that it spares a revert on every server.
func KeepRevertFlag(takesBack bool) string {
	if takesBack {
		return " --keep-revert"
	}
	return ""
}

// withRevertOutcome adds what becomes of a rollout's revert to the refusal of a pause or an abort.
func withRevertOutcome(err error, v state.Verb, r *rollout.Rollout, stopped bool) error {
	refused, isRefusal := errors.AsType[*RefusedError](err)
	halts := v == state.Pause || v == state.Abort
	if !isRefusal || !halts || !r.TakesBack() {
		return err
	}
	if stopped {
		refused.Reason += "; its revert stays stopped"
	} else {
		refused.Reason += "; its revert continues"
	}
	if ControlsRevert(v, r, stopped) {
		refused.Hint = StopRevertHint(v, r.ID)
	}
	return refused
}
