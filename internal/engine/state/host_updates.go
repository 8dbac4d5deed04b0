package state

import (
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// Aside is why package rollouts go on without a host. It is tried again at Retry, or when its list of updates changes.
type Aside struct {
	Rollout string      `json:"rollout"`
	Code    reason.Code `json:"code"`
	Reason  string      `json:"reason,omitempty"`
	// List is the digest of the host's pending updates at that time.
	List string `json:"list,omitempty"`
	// Since is the first of the failures in a row, and Tries their number. Retry is zero once it has passed.
	Since time.Time `json:"since,omitzero"`
	Tries int       `json:"tries,omitempty"`
	Retry time.Time `json:"retry,omitzero"`
}

// Rejection is an update that failed on one host. The host gets it again only if it has passed
// elsewhere, and then only once.
type Rejection struct {
	Release packages.Release `json:"release"`
	Rollout string           `json:"rollout"`
	Code    reason.Code      `json:"code"`
	Reason  string           `json:"reason,omitempty"`
	Tries   int              `json:"tries,omitempty"`
}

// Rejection returns why an update failed on the host, or nil. The host may be nil.
func (h *Host) Rejection(release packages.Release) *Rejection {
	if h == nil {
		return nil
	}
	for i := range h.Rejected {
		if h.Rejected[i].Release == release {
			return &h.Rejected[i]
		}
	}
	return nil
}

// FailedRevert is a revert that a host could not carry out. It stays until an operator releases the host.
type FailedRevert struct {
	Rollout string    `json:"rollout"`
	Reason  string    `json:"reason,omitempty"`
	At      time.Time `json:"at"`
}
