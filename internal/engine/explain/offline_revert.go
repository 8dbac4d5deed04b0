package explain

import (
	"time"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
)

// OfflineInRevert describes an offline host that is reverting or has yet to, and returns "" for any other.
// Unlike NoteOffline, it does not excuse a host whose order may reboot it, because most reverts do not.
func OfflineInRevert(r *rollout.Rollout, phase rollout.HostPhase, seen *inventory.HostStatus, now time.Time) string {
	hasChange := phase == rollout.Soaking || phase == rollout.Done
	due := hasChange && r.Phase == rollout.PhaseReverting
	if phase != rollout.Reverting && !due {
		return ""
	}
	if b := offline(seen, now); b != nil {
		return b.Reason
	}
	return ""
}
