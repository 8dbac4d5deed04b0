package control

import (
	"fmt"
	"time"

	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Spare says why the fleet cannot spare a host now that no rollout takes out, "" if it
// can: a stored limit protects it, or a budget of an open rollout that counts it has no room.
func Spare(s *state.State, v *index.View, id fleet.HostID, now time.Time) string {
	t := v.At(s, now)
	i, ok := v.Place(id)
	if !ok {
		return "the host is not enrolled"
	}
	if b := t.StoredLimitOn(i); b != nil {
		return b.Text
	}
	for _, r := range s.Active() {
		if b := t.Planner(r).Full(i, t.Now); b != nil {
			return fmt.Sprintf("rollout %s: %s", r.ID, b.Text)
		}
	}
	return ""
}
