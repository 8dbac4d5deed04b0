package explain

import (
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
)

// Faulty reports whether a host requires an operator even if it lacks no fix.
func Faulty(s *state.State, v *inventory.Inventory, h *inventory.HostStatus, now time.Time) bool {
	switch d := s.Decided(h.ID); {
	case h.Pause != nil:
		return false
	case h.Shared, gate.Harmed(h.Report):
		return true
	case d == nil:
	case d.Quarantine != nil, d.RevertFailed(), DebtOverdue(s, v, h, d, now):
		return true
	case d.Phase.Acting():
		return false
	}
	return CannotReturn(&h.Report)
}
