package explain

import (
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/tally"
)

// shown returns the result that has the rollout's figures, or nil while they still change.
func (st Status) shown() *rollout.Result {
	switch {
	case st.Phase == rollout.PhaseReverting:
		return nil
	case st.Phase == rollout.PhaseReverted && st.Result != nil && st.Result.State != rollout.State(rollout.PhaseReverted):
		return st.Revert
	}
	return st.Result
}

// showResult takes the figures from the result. It reports false if there is none to show.
func (st *Status) showResult(r *rollout.Rollout) bool {
	x := st.shown()
	if x == nil {
		return false
	}
	st.Finished, st.Tally, st.Waves = x.At, tally.Tally{Counts: x.Counts, Lacks: x.Lacks, Text: x.Text}, nil
	for i, w := range x.Waves[:min(len(x.Waves), len(r.Waves))] {
		wave := waveStatus(r, 0, i)
		wave.Goal, wave.Hosts = w.Goal, w.Hosts
		st.Waves = append(st.Waves, wave)
	}
	if x.State != rollout.State(rollout.PhaseAborted) && x.State != rollout.State(rollout.PhaseReverted) {
		if st.Halted() {
			st.HaltReason = st.Reason
		}
		if st.Reason = x.Text; st.Hold == "" && !st.Halted() {
			st.Code = ""
		}
	}
	return true
}

// State returns the state to display. A finished rollout has that of its result, also when it is
// paused, aborted or superseded, unless late hosts have completed it or it was reverted.
func (st Status) State() rollout.State {
	switch {
	case st.CaughtUp:
		return rollout.State(rollout.PhaseComplete)
	case st.Result != nil && st.Phase != rollout.PhaseReverting && st.Phase != rollout.PhaseReverted:
		return st.Result.State
	case st.Phase.Open() && st.Hold != "":
		return rollout.StateHeld
	case st.Phase.Open():
		return rollout.State(rollout.PhaseRunning)
	}
	return rollout.State(st.Phase)
}

// Halted reports whether a pause or an abort keeps a finished rollout from taking late hosts.
func (st Status) Halted() bool {
	stopped := st.Phase == rollout.PhasePaused || st.Phase == rollout.PhaseAborted
	return stopped && !st.Superseded && st.Result != nil && st.Result.State != rollout.State(st.Phase)
}

// Ended reports whether there is nothing left to wait for. A finished rollout still takes late hosts.
func (st Status) Ended() bool { return st.Phase.Over() || st.Phase.Open() && st.Result != nil }

// Archived returns the status that was read from the archive. Earlier releases archived no result.
func (st Status) Archived() Status {
	if st.Result == nil {
		st.Result = &rollout.Result{State: rollout.State(st.Phase), At: st.Finished, Counts: st.Tally.Counts, Text: st.Tally.Text}
		for _, w := range st.Waves {
			st.Result.Failed += w.Hosts[rollout.Failed]
			st.Result.Reverted += w.Hosts[rollout.Reverted]
		}
		if st.Tally.Counts = st.Result.Counts; st.Phase == rollout.PhaseComplete && st.Tally.Have < st.Tally.Of {
			st.Result.State = rollout.StateIncomplete
		}
	}
	return st
}
