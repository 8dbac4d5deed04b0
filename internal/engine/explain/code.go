package explain

import (
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/engine/tally"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Clauses for Blocker.Frees.
const (
	newRollout = "a new rollout includes the host"
	shortly    = "the server starts the host, usually within seconds"
)

// coded is eligible.Blocked with a more specific code than that of the kind.
func coded(code reason.Code, kind eligible.Kind, frees, format string, args ...any) *eligible.Blocker {
	return eligible.Blocked(kind, frees, format, args...).WithCode(code)
}

// AgentCode returns the code of the reason in an agent's report. Released agents send none, so it is
// derived from the fields that all releases send.
func AgentCode(r wire.Report) reason.Code {
	switch {
	case r.Phase == wire.PhaseRefused:
		return reason.AgentRefused
	case r.Phase == wire.PhaseFailed:
		return reason.HostFailed
	case tally.WaitsForRepair(&r):
		return reason.AgentBlocked
	case r.Phase == wire.PhaseWaiting && r.Stopped:
		return reason.StopFile
	case r.Phase == wire.PhaseWaiting:
		return reason.AgentWaiting
	case r.Phase == wire.PhaseApplied:
		return reason.AlreadyApplied
	case r.Phase == wire.PhaseReverted:
		return reason.HostReverted
	case r.Phase == wire.PhaseIdle:
		return reason.NotStarted
	}
	return reason.InProgress
}

// CannotReturn reports whether a host is drained and fails the checks for its return to rotation.
// Released agents say so only in the text of their reason, as do reports whose code is that of a failed order.
func CannotReturn(r *wire.Report) bool {
	return r.Code == reason.OutOfRotation || strings.HasPrefix(r.Reason, tally.Cannot+"return to rotation")
}

// MemberCode returns the code of a host that a rollout has admitted.
func MemberCode(h *state.Host, phase rollout.HostPhase, seen *inventory.HostStatus, now time.Time) reason.Code {
	switch {
	case awaitedOffline(h, phase, seen, now) != nil:
		return reason.HostOffline
	case phase.Acting() && seen.Report.Generation == h.Generation && seen.Report.Reason != "":
		return AgentCode(seen.Report)
	}
	return tally.PhaseCode(phase)
}
