package state

import "github.com/afloat-project/afloat/internal/engine/rollout"

// Drained reports whether the host has begun an action that takes it out of rotation, and has not
// finished it. A revert has no phases of its own, so it counts from its order.
func (h *Host) Drained() bool {
	if h == nil || h.Act == nil {
		return false
	}
	begun := h.Phase.Acting() && h.Phase != rollout.Admitted
	return begun && h.Act.Action.Kind().Drains(h.Act.Name, nil)
}
