package history

import (
	"slices"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/vendors"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// lastPassed is how many seconds before it reports a failure an agent last saw its health checks
// pass. It checks a live patch every minute, and an update twice in that time.
const lastPassed = 60

// observeHealth counts it as afloat's downtime that a host fails its health checks after a change,
// although it is in rotation. It reports whether that is the case now.
func (o *Observer) observeHealth(h *inventory.HostStatus, d *state.Host) bool {
	r, m := &h.Report, o.member(h.ID)
	if m.Unhealthy != 0 && m.Down == OutByAfloat && awaitsRevert(d, r) {
		return true
	}
	troubled := slices.ContainsFunc(r.Troubles, func(t wire.Trouble) bool { return t.Symptom.Code.Unhealthy() })
	failed := r.Phase == wire.PhaseFailed && inventory.Unhealthy(r)
	if !troubled && !failed || d.Rollout == "" {
		if m.Unhealthy != 0 {
			o.edit(o.slots[h.ID]).Unhealthy = 0
		}
		return false
	}
	kept := troubled || keepsChange(d, r)
	if m.Unhealthy != r.Generation {
		o.edit(o.slots[h.ID]).Unhealthy = r.Generation
		// An agent that undoes an update does so while the host is drained, but a live patch is reverted in rotation.
		if inPlace := d.Act == nil || d.Act.Action == wire.ActionVendor; m.Down == 0 && (kept || inPlace && r.Generation == d.Generation) {
			o.SetDown(h.ID, OutByAfloat, "failed health checks after "+describe(d), max(o.now-lastPassed, d.Started.Unix(), d.Applied.Unix()))
		}
	}
	return kept
}

// awaitsRevert reports whether a host that failed its health checks has yet to begin its revert.
// An agent stops reporting the failure once its order is called off or replaced.
func awaitsRevert(d *state.Host, r *wire.Report) bool {
	if d.Act == nil || d.Phase != rollout.Failed && d.Phase != rollout.Reverting {
		return r.Phase == wire.PhaseWaiting
	}
	return r.Phase == wire.PhaseWaiting || d.Act.CalledOff || r.Generation < d.Generation
}

// keepsChange reports whether a host that failed its health checks still has the change that it failed with.
func keepsChange(d *state.Host, r *wire.Report) bool {
	switch {
	case d.Act == nil:
		return false
	case r.UpdateResult != nil:
		return r.UpdateResult.Changed
	case d.Act.Action == wire.ActionVendor:
		order, err := vendors.ParseOrder(d.Act.Name)
		return err == nil && order.Level == r.Vendor.Value().Level
	}
	return r.Nonce == d.Act.Nonce
}
