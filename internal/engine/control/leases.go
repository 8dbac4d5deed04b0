package control

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// reclaim gives the lease of a host to a rollout that has a change to revert there, and reports
// whether it has one. A revert cuts a soak short, but waits for an action and for the reverts of newer changes.
func (t *turn) reclaim(r *rollout.Rollout, id fleet.HostID, h *state.Host) bool {
	seen := t.Inventory.Host(id)
	if seen == nil {
		return false
	}
	act := t.toRevert(r, seen, h)
	if act == nil {
		return t.returnsTo(r, h)
	}
	mustWait := h.Phase.Acting() || t.givesWay(r, h) || t.revertsOtherFirst(r, seen, h)
	if !mustWait {
		t.hosts++
		t.rec.Reclaims = append(t.rec.Reclaims, state.Reclaim{Host: id, Rollout: r.ID, Act: *act})
	}
	return true
}

// givesWay reports whether a revert leaves a host to other rollouts: while it is stopped and the host has
// no symptom from it, and while another one is to test the host's symptom.
func (t *turn) givesWay(r *rollout.Rollout, h *state.Host) bool {
	if h.Trouble.Precedes(r.ID) {
		return true
	}
	return !h.Trouble.Accuses(r.ID) && eligible.RevertStopped(t.State, t.Inventory, r)
}

// returnsTo reports whether the revert of a later change may bring a host back to that of a reverting rollout.
func (t *turn) returnsTo(r *rollout.Rollout, h *state.Host) bool {
	own := h.In(r.ID)
	if r.Phase != rollout.PhaseReverting || !own.Phase.Exposed() {
		return false
	}
	for p := range h.Places() {
		by, hasChange := t.State.Rollout(p.Rollout), p.Phase.Exposed() || p.Phase.Acting()
		awaitsRevert := hasChange && by != nil && by.Phase == rollout.PhaseReverting
		if awaitsRevert && t.State.Newer(by, r) && p.Act.Part().Same(own.Act.Part()) {
			return true
		}
	}
	return false
}

// revertsOtherFirst reports whether a host has a revert that goes before that of r: the one that has its lease, or that of a later change.
func (t *turn) revertsOtherFirst(r *rollout.Rollout, seen *inventory.HostStatus, h *state.Host) bool {
	started := h.In(r.ID).Started
	for p := range h.Places() {
		by := t.State.Rollout(p.Rollout)
		revertsHost := by != nil && hasRevert(by, seen.ID) && !h.SkipsRevert(by)
		if !revertsHost {
			continue
		}
		if by != r && t.givesWay(by, h) {
			continue
		}
		if p.Leased && index.GoesBack(rollout.PhaseReverting, p.Phase, h, seen.Report) {
			return true
		}
		if !p.Leased && p.Started.After(started) && t.toRevert(by, seen, h) != nil {
			return true
		}
	}
	return false
}

// hasRevert reports whether a rollout is reverting as a whole, or on one host.
func hasRevert(r *rollout.Rollout, id fleet.HostID) bool {
	_, undoing := r.Undoing[id]
	return undoing || r.Phase == rollout.PhaseReverting
}

// toRevert returns the order of a rollout that a host has to undo, or nil. A live patch has none: see drop.
func (t *turn) toRevert(r *rollout.Rollout, seen *inventory.HostStatus, h *state.Host) *state.Act {
	place, install := h.In(r.ID), h.InstallOf(r.ID)
	switch {
	case !hasRevert(r, seen.ID) || h.SkipsRevert(r):
	case install != nil && install.Pick != "":
		return new(install.Act(r.Policy.Packages.Then))
	case install != nil || !t.State.Stands(h, place, &seen.Report):
	case place.Act == nil:
		return t.unrecordedOrder(r, &seen.Report)
	case place.Act.Reversible():
		return place.Act
	}
	return nil
}

// unrecordedOrder returns the vendor's level or the package set that an earlier release gave to a host
// without keeping the order. It returns nil for other kinds.
func (t *turn) unrecordedOrder(r *rollout.Rollout, report *wire.Report) *state.Act {
	if target, release := r.Policy.Target, report.Kernel.Release; target.Action == policy.Vendor {
		return eligible.VendorAct(target.VendorOrder(release, r.Kernels[release]), true)
	}
	on := report.Facts.Platform()
	if l := t.Inventory.Updates.List(report.Updates.Digest); l != nil {
		on = l.Reported()
	}
	for digest := range r.UsedSets {
		if set := r.UsedSet(digest); set != nil && set.Platform == on {
			return new((&state.Install{Set: digest}).Act(r.Policy.Packages.Then))
		}
	}
	return nil
}

// recallAfter is how long the hosts of a held or paused rollout keep an order that they may not start.
const recallAfter = 15 * time.Minute

// recall cancels those orders, because they would keep the lease, and perhaps a drain, for as long as
// the rollout is stopped. An undo that is due may need their room at once. The hosts then wait again. A stuck host is the cause of its rollout's hold,
// so it is recalled only for another rollout.
func (t *turn) recall() {
	for r := range t.faults.Each(t.State.Active()) {
		isDue := !t.Now.Before(r.StoppedAt.Add(recallAfter)) || len(r.Undoing) > 0
		if !awaitsRecall(r) || !isDue {
			continue
		}
		for i, x := range t.Index.All() {
			recallable := x.Rollout() == r.ID && notBegun(x) && !inventory.Quiet(r, x.Status, t.Now)
			if !recallable || t.full() {
				continue
			}
			if h := x.Decided; r.Hold.Rule != gate.RuleStuck || t.wanted(i) {
				t.move(x.Status, state.Move{Rollout: r.ID, Wave: h.Wave, To: rollout.Reverting, Live: t.restores(h, x.Status.Report.Kernel), Reason: recalled})
			}
		}
	}
}

const recalled = "the order was canceled, because the rollout is held or paused"

func awaitsRecall(r *rollout.Rollout) bool {
	return r.Stopped() && r.Count(rollout.Admitted)+r.Count(rollout.Draining) > 0
}

func notBegun(x *index.Host) bool {
	h := x.Decided
	early := h.Phase == rollout.Admitted || h.Phase == rollout.Draining
	return early && !x.Unheard && !h.Acted(h.Phase, x.Status.Report)
}

// wanted reports whether a rollout could start host i if its lease were free.
func (t *turn) wanted(i int32) bool {
	return slices.ContainsFunc(t.State.Watched(t.Now), func(r *rollout.Rollout) bool {
		return r.Phase.Open() && !r.Stopped() && t.Planner(r).Blocks[i].AwaitsLease()
	})
}

// wasRecalled reports whether a host that is as it was before has only had its order canceled by recall.
func wasRecalled(r *rollout.Rollout, h *state.Host) bool {
	undid := h.Act != nil && h.Act.WayBack
	return !undid && !r.Phase.Ending()
}

func (t *turn) requeue(seen *inventory.HostStatus, h *state.Host) {
	t.move(seen, state.Move{Rollout: h.Rollout, Wave: h.Wave, To: rollout.Waiting, Code: reason.NotStarted, Reason: recalled})
}
