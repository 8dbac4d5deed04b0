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
	onCurrentOrder := phase.Acting() && report.Generation >= h.Generation
	if !onCurrentOrder || !t.reportsEarlierFault(seen, phase) {
		return false
	}
	m := state.Move{Rollout: h.Rollout, Wave: h.Wave, To: rollout.Waiting, Reason: said(report), Live: h.Live, Outcome: &state.Outcome{ChecksFailed: true}}
	if !runs(h, report) { // otherwise the order has kept the host's live patch
		m.Live = t.restores(h, report.Kernel)
	}
	t.move(seen, m)
	return true
}

// reportsEarlierFault reports whether a host has declined its order because a check or a configuration test already failed.
func (t *turn) reportsEarlierFault(seen *inventory.HostStatus, phase rollout.HostPhase) bool {
	switch report := &seen.Report; report.Code {
	case reason.PolicyCheckFailing:
		return t.needsChecks(seen)
	case reason.ConfigTestFailed:
		// A package order has a result for that, and a revert that is refused has failed.
		return report.Phase == wire.PhaseRefused && report.UpdateResult == nil && phase != rollout.Reverting
	}
	return false
}

// skipsChecks reports whether a host's agent has stopped running the policy's checks during its order.
func (t *turn) skipsChecks(seen *inventory.HostStatus, phase rollout.HostPhase) bool {
	if seen.Restored || !phase.Acting() {
		return false
	}
	switch report := &seen.Report; report.PolicyChecks {
	case wire.ChecksOn:
		return false
	case "": // the agent was downgraded, unless it has not sent that field yet
		fieldIsPending := report.Protocol >= wire.ChecksProtocol && isMinimal(report)
		return !fieldIsPending && t.needsChecks(seen)
	}
	// An agent that has the checks turned off before it begins refuses the order itself.
	return phase.Acted() && t.needsChecks(seen)
}

// isMinimal reports whether a report has only the fields of protocol 1, as the first one after an agent's start has.
// A field that is missing from it says nothing about the host.
func isMinimal(report *wire.Report) bool { return len(report.Kinds) == 0 }

func (t *turn) needsChecks(seen *inventory.HostStatus) bool {
	d := t.State.Desired(seen.ID)
	return d.NeedsChecks()
}
