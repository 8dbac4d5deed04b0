package control

import (
	"fmt"
	"slices"

	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/engine/tally"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// unwind takes hosts back: all of them after a revert, those under way after
// an abort, unless they are past the point of no return.
func (t *turn) unwind() {
	for r := range t.faults.Each(t.State.Rollouts()) {
		if len(r.Undoing) > 0 {
			if t.undoUpdates(r); !t.rec.Empty() {
				return
			}
		}
		if r.Phase != rollout.PhaseReverting && (r.Phase != rollout.PhaseAborted || !r.AnyActing()) {
			continue
		}
		left := t.unwindAll(r)
		if r.Policy.Disrupts() && r.Phase == rollout.PhaseReverting {
			t.bringBack(r)
		}
		if r.Phase == rollout.PhaseReverting && !left && !t.full() {
			t.change(r, rollout.Change{Phase: rollout.PhaseReverted, Reason: t.revertedReason(r)})
		}
		if !t.rec.Empty() {
			return // the next rollout decides on the hosts' new places
		}
	}
}

// revertedReason adds to the reason of a revert which hosts it could not change.
func (t *turn) revertedReason(r *rollout.Rollout) string {
	why := r.Reason
	if n := r.CrashedHosts(); r.Scope != nil && r.Scope.Crashed > 0 && n > r.Scope.Crashed {
		why += fmt.Sprintf("; %d more crashed before the revert had ended", n-r.Scope.Crashed)
	}
	if o := tally.OverlapOf(t.State, t.Inventory, r); o.Kept > 0 {
		why += fmt.Sprintf("; not reverted on %s (%s), where %s applied the same change", fleet.Count(o.Kept), o.Names, o.Rollouts())
	}
	var failed, replaced, kept []fleet.HostID
	for _, id := range t.Inventory.Hosts() {
		h := t.State.Decided(id)
		switch p := h.In(r.ID); {
		case p.Act == nil:
		case p.Phase == rollout.Failed && p.Act.WayBack, h.SkipsRevert(r):
			failed = append(failed, id)
		case p.Phase.Exposed() && !t.State.Stands(h, p, &t.Inventory.Host(id).Report):
			replaced = append(replaced, id)
		case h.Rollout == r.ID && h.NoWayBack(p.Phase, t.Inventory.Host(id).Report):
			kept = append(kept, id)
		}
	}
	if len(replaced) > 0 {
		why += fmt.Sprintf("; nothing to revert on %s (%s), where a later change has replaced it", fleet.Count(len(replaced)), t.Some(replaced))
	}
	if len(kept) > 0 {
		why += fmt.Sprintf("; the change stays on %s (%s), where it cannot be reverted", fleet.Count(len(kept)), t.Some(kept))
	}
	if len(failed) > 0 {
		why += fmt.Sprintf("; the revert failed on %s (%s)", fleet.Count(len(failed)), gate.Some(failed, t.Inventory.Name))
	}
	return why
}

// unwindAll takes back the hosts that need not wait for a budget. It says
// whether hosts are left that are not back.
func (t *turn) unwindAll(r *rollout.Rollout) (left bool) {
	for _, id := range t.Inventory.Hosts() {
		if t.full() {
			return true
		}
		h := t.State.Decided(id)
		if h.SkipsRevert(r) {
			continue
		}
		if h.InstallOf(r.ID) != nil && !h.Phase.Acting() && inventory.Quiet(r, t.Inventory.Host(id), t.Now) {
			continue // it undoes its updates when it returns, and must not keep later runs waiting
		}
		if h == nil || h.Rollout != r.ID {
			left = t.drop(r, id, h) || t.reclaim(r, id, h) || left
			continue
		}
		phase := r.HostPhase(h.Phase, h.Wave)
		switch {
		case phase == rollout.Reverting:
			left = true
		case !index.GoesBack(r.Phase, phase, h, t.Inventory.Host(id).Report):
		case r.Phase == rollout.PhaseReverting && h.NeedsWayBack(phase, t.Inventory.Host(id).Report):
			left = true // bringBack has it
		default:
			t.move(t.Inventory.Host(id), state.Move{Rollout: r.ID, Wave: h.Wave, To: rollout.Reverting, Live: t.restores(h, t.Inventory.Host(id).Report.Kernel)})
			left = true
		}
	}
	return left
}

// drop takes the rollout's live patch off a host that another rollout has by
// now, for a boot or a restart, or because it went back to that patch. It says
// whether the host has it yet.
func (t *turn) drop(r *rollout.Rollout, id fleet.HostID, h *state.Host) bool {
	if h == nil || h.Live == "" || r.Phase != rollout.PhaseReverting || !slices.Contains(r.Bundles, h.Live) || !t.State.Brought(r, h) {
		return false
	}
	if !h.Phase.Acting() {
		t.hosts++
		if live := t.restores(h, t.Inventory.Host(id).Report.Kernel, r.Bundles...); live != "" {
			t.rec.Fallbacks = append(t.rec.Fallbacks, state.Fallback{Host: id, Live: live})
		} else {
			t.rec.Drops = append(t.rec.Drops, id)
		}
	}
	return true
}

// fallbackFailed reports whether a host still runs a reverted live patch, because it cannot load the
// earlier one. It must then unload it. A host that its own rollout reverts has a failed revert instead.
func (t *turn) fallbackFailed(h *state.Host, report *wire.Report) bool {
	if h == nil || !gaveUp(report.Phase) || !h.FallingBack(report) {
		return false
	}
	live := inventory.Enabled(report.Live)
	return live != h.Live && (t.State.Reverted(live).Rollout != "" || t.barred(live))
}

// wayBack returns the version to which a host reverts. It skips those that were reverted after the host had left them.
func (t *turn) wayBack(h *state.Host) string {
	was := h.Act.Was
	for p := range h.Places() {
		by := t.State.Rollout(p.Rollout)
		if p.Leased || by == nil || !p.Phase.Exposed() || !p.Act.Part().Same(h.Act.Part()) {
			continue
		}
		reverted := by.Phase == rollout.PhaseReverting || by.Phase == rollout.PhaseReverted
		if reverted && p.Act.Name == was && p.Act.Reversible() && p.Act.Was != h.Act.Name {
			was = p.Act.Was
		}
	}
	return was
}

// restores returns the live patch that a host goes back to: the newest of its earlier ones that may still
// be used, is for the kernel that it runs, and is not among except. It returns "" if there is none.
func (t *turn) restores(h *state.Host, runs kernel.ID, except ...bundle.Digest) bundle.Digest {
	for _, d := range t.State.Fallbacks(h) {
		if d != "" && !slices.Contains(except, d) && eligible.Unusable(t.State, t.Inventory, d) == "" && !t.forAnother(d, runs) {
			return d
		}
	}
	return ""
}
