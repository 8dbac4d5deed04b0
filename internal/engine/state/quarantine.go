package state

import (
	"fmt"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// strikes is how many times in a row, over all rollouts, a host may fail before
// it is quarantined: what fails again and again is the host's own trouble.
const strikes = 3

// Quarantine is why and since when a host is not admitted to anything.
type Quarantine struct {
	Since  time.Time `json:"since"`
	Reason string    `json:"reason"`
}

// strike counts a failure of the host against it, and its success for it.
func (h *Host) strike(r *rollout.Rollout, m Move, from rollout.HostPhase, at time.Time) {
	switch {
	case m.To == rollout.Soaking:
		h.Strikes = 0
	case m.To == rollout.Failed && from.Acting() && !h.Excused:
		if h.Strikes++; h.Strikes >= strikes && h.Quarantine == nil {
			h.Quarantine = &Quarantine{at, fmt.Sprintf("failed %d times in a row, most recently in rollout %s: %s", h.Strikes, r.ID, m.Reason)}
		}
	}
}

// RevertFailure starts the reason of a host that could not be reverted.
const RevertFailure = "revert failed: "

// RevertFailed reports whether the host's last revert failed, and no operator has released it since.
func (h *Host) RevertFailed() bool {
	return h.FailedRevert != nil || h.Phase == rollout.Failed && h.Strikes > 0 && (h.Act != nil && h.Act.WayBack || strings.HasPrefix(h.Reason, RevertFailure))
}

func (s *State) applyRelease(c Command, version int) error {
	h := s.host(c.Host)
	if version >= separateUndosVersion {
		s.uncountFailedUndo(c.Host, h)
	}
	forRevert := h.FailedRevert != nil // the operator then asks for that revert, not for an update that is proven bad
	h.Quarantine, h.Strikes, h.FailedRevert, h.Retried = nil, 0, nil, nil
	h.Rejected = without(h.Rejected, func(x Rejection) bool {
		stands := forRevert && x.Evidence.Verdict() == verdict.AtFault
		return !x.Own && !stands
	})
	h.ReleasedAt = h.DownAt
	h.retryChecks(func(time.Time) bool { return true })
	s.clearAside(c.Host, h)
	return nil
}
