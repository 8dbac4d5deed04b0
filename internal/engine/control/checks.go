package control

import (
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// failedChecksBefore sets a host aside whose checks or configuration tests failed before the change, and reports whether it
// did. The host counts as no failure, and another takes its place in the wave.
func (t *turn) failedChecksBefore(seen *inventory.HostStatus, h *state.Host, phase rollout.HostPhase) bool {
	report := &seen.Report
	failsChecks := report.Code == reason.PolicyCheckFailing && t.needsChecks(seen)
	// A package order has a result for that, and a revert that is refused has failed.
	failsTest := report.Code == reason.ConfigTestFailed && report.Phase == wire.PhaseRefused && report.UpdateResult == nil && phase != rollout.Reverting
	if !failsChecks && !failsTest || report.Generation < h.Generation || !phase.Acting() {
		return false
	}
	m := state.Move{Rollout: h.Rollout, Wave: h.Wave, To: rollout.Waiting, Reason: said(report), Live: h.Live, Outcome: &state.Outcome{ChecksFailed: true}}
	if !runs(h, report) { // otherwise the order has kept the host's live patch
		m.Live = t.restores(h, report.Kernel)
	}
	t.move(seen, m)
	return true
}

// skipsChecks reports whether a host's agent has stopped running checks during its order. One that has
// them turned off before it begins refuses the order itself.
func (t *turn) skipsChecks(seen *inventory.HostStatus, phase rollout.HostPhase) bool {
	support := seen.Report.PolicyChecks
	if support == "" && seen.Report.Protocol >= wire.ChecksProtocol && len(seen.Report.Kinds) == 0 {
		return false // the first report after a start has only the fields of protocol 1
	}
	return support != wire.ChecksOn && !seen.Restored && phase.Acting() && (support == "" || phase.Acted()) && t.needsChecks(seen)
}

func (t *turn) needsChecks(seen *inventory.HostStatus) bool {
	d := t.State.Desired(seen.ID)
	return d.NeedsChecks()
}
