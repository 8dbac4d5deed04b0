package inventory

import (
	"time"

	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Failure is why a quorum counts a host as down, even if it is still in rotation. It is "" if the host is serving.
type Failure string

// The causes of a Failure. Only Unchecked ends by itself, when the agent next asks for its orders.
const (
	Unreachable  Failure = "offline"
	ShuttingDown Failure = "shutting down"
	ChecksFail   Failure = "its health checks fail"
	Unchecked    Failure = "its health has not been checked yet"
)

// Lasts reports whether the failure may need an operator.
func (f Failure) Lasts() bool { return f != "" && f != Unchecked }

// Failure returns the host's Failure. Only the members of stored quorums check their health between changes.
func (h *HostStatus) Failure(stored []*policy.Limits, now time.Time) Failure {
	switch health := h.Report.Health; {
	case h.QuietFor(OfflineAfter, now):
		return Unreachable
	case h.Report.Going != "":
		return ShuttingDown
	case health == "" || health == wire.HealthPassing || !policy.InQuorum(stored, h.Labels):
		return ""
	case health == wire.HealthUnchecked:
		return Unchecked
	}
	return ChecksFail
}
