package control

import (
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
)

// recovered reports whether a host that was set aside as down is back in rotation. Its
// failure must have held a rollout, so that it is not tried again before an operator has looked.
func (t *turn) recovered(seen *inventory.HostStatus, h *state.Host) bool {
	r, by := &seen.Report, t.State.Rollout(h.Aside.Rollout)
	heldRollout := by == nil || by.Broke(seen.ID)
	inRotation := r.Boot != "" && r.Down.Symptom == "" && !r.Out
	return h.Aside.Code == reason.RuleHostDown && heldRollout && inRotation
}

// ingestDown records that the host's last order has left it broken, and reports whether that is news.
// It comes before the end of the order, which frees the host's place for the next one.
func (t *turn) ingestDown(seen *inventory.HostStatus, h *state.Host) bool {
	d := seen.Report.Down
	if d.Symptom == "" || h == nil || t.State.Rollout(h.Rollout) == nil {
		return false
	}
	recorded, neverOrdered := d.Generation <= h.DownAt, d.Generation > h.Generation
	if recorded || neverOrdered {
		return false
	}
	// The order may have been called off since, which takes one generation.
	ofLivePatch := h.Act == nil && d.Nonce == "" && d.Generation+1 >= h.Generation
	ofAction := h.Act != nil && h.Act.Nonce == d.Nonce
	if !ofLivePatch && !ofAction {
		return false
	}
	t.event(state.UpdateEvent{Kind: state.HostDown, Rollout: h.Rollout, Host: seen.ID, Reason: d.String()})
	return true
}
