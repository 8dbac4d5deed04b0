package eligible

import (
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// admits applies the rules between rollouts, and returns nil if the host may start. It must lack the
// change, no newer target may own the part, no revert of the part may be due, and its lease must be free.
func (e *Terms) admits(seen *inventory.HostStatus, task *Task, now time.Time) *Blocker {
	h := e.s.Decided(seen.ID)
	if h == nil {
		return e.newerTarget(h, seen, task)
	}
	if b := e.hasChange(h, seen, task, now); b != nil {
		return b
	}
	if b := e.newerTarget(h, seen, task); b != nil {
		return b
	}
	if b := e.dueRevert(h, seen, task); b != nil {
		return b
	}
	return e.leased(h, now)
}

// sharedCause identifies a blocker that does not depend on the host.
type sharedCause struct {
	lease state.Lease
	owner string
	has   *Task
}

func (e *Terms) shared(cause sharedCause, create func() *Blocker) *Blocker {
	if e.blockers[cause] == nil {
		if len(e.blockers) >= maxChoices {
			clear(e.blockers)
		}
		e.blockers[cause] = create()
	}
	return e.blockers[cause]
}

// hasChange returns a blocker if the log shows that the host has a change which its report does not settle.
func (e *Terms) hasChange(h *state.Host, seen *inventory.HostStatus, task *Task, now time.Time) *Blocker {
	if task.act == nil {
		return e.hasPatch(h, seen, task, now)
	}
	r := e.Rollout
	if last := h.LastOrder(task.act.Part()); e.rules.byLastOrder && last != nil && last.Name == task.act.Name {
		return e.alreadyHas(task, e.s.Owner(h, task.act.Part()).Rollout)
	}
	if !r.Policy.Target.Freezes() && h.MayHaveForgotten(r) {
		return e.replacedBy("")
	}
	return nil
}

// hasPatch is hasChange for a live patch. One that no wave has watched is given again, as is one that was lost.
func (e *Terms) hasPatch(h *state.Host, seen *inventory.HostStatus, task *Task, now time.Time) *Blocker {
	r, owner := e.Rollout, e.s.Owner(h, state.LivePart)
	by := e.s.Rollout(owner.Rollout)
	switch {
	case by == nil && h.Adopted():
		return e.unknownPatch(h, task)
	case h.Live == "" && h.In(r.ID).Phase.Exposed() && e.s.Reverted(inventory.Enabled(seen.Report.Live)).Rollout != "":
		return Blocked(KindBusy, "the bundle is unloaded", "could not return to this patch, and first unloads the reverted one")
	case h.Live != task.live:
		return nil
	case owner.Leased && e.s.LeaseOf(h, now).Holder != nil:
		return e.leasedTo(e.s.LeaseOf(h, now), now)
	case abortedDuring(by, owner.Wave) && e.s.Newer(r, by):
		return nil
	}
	switch lost := h.LostPatch(seen.Report); {
	case lost == "":
		return e.alreadyHas(task, owner.Rollout)
	case by != r:
		return nil
	case seen.Report.Phase != wire.PhaseFailed: // its administrator has unloaded it
		return Blocked(KindFailed, "you start a new rollout", "%s", lost)
	case r.CrashedHost(seen.ID) && !h.Acquits(r):
		return Blocked(KindFailed, "you start a new rollout", "lost the patch after a crash: %s", lost)
	}
	return nil
}

// abortedDuring reports whether a rollout was aborted before a wave had ended. r may be nil.
func abortedDuring(r *rollout.Rollout, wave int) bool {
	return r != nil && r.Phase == rollout.PhaseAborted && !r.Over(wave)
}

// unknownPatch protects a live patch that a host got after the backup from which the server was restored.
func (e *Terms) unknownPatch(h *state.Host, task *Task) *Blocker {
	runsOther := h.Live != "" && h.Live != task.live
	seenAfterStart := e.Rollout.Started.Before(h.Since)
	if !runsOther || !seenAfterStart || e.s.Reverted(h.Live).Rollout != "" {
		return nil
	}
	if runs, known := e.v.Catalog[h.Live]; known && runs.Manifest.Created.Before(e.v.Catalog[task.live].Manifest.Created) {
		return nil
	}
	return Blocked(KindHas, "you start a new rollout", "runs bundle %s, which this server did not apply and which may be newer", h.Live.Short())
}

func (e *Terms) alreadyHas(task *Task, from string) *Blocker {
	return e.shared(sharedCause{owner: from, has: task}, func() *Blocker {
		if from == "" {
			return Blocked(KindHas, "", "already has %s", task)
		}
		return Blocked(KindHas, "", "already has %s from rollout %s", task, from)
	})
}

// newerTarget returns a blocker if a newer rollout has chosen the part of the target, or that of its fallback.
func (e *Terms) newerTarget(h *state.Host, seen *inventory.HostStatus, task *Task) *Blocker {
	for _, by := range e.newer {
		sameVendor := by.Policy.Target.Action != policy.Vendor || by.Policy.Target.Name == e.Rollout.Policy.Target.Name
		if sameVendor && by.Policy.Select.Matches(seen.Labels) {
			return e.replacedBy(by.ID)
		}
	}
	if h == nil {
		return nil
	}
	r, part := e.Rollout, task.part()
	if task.Does().Boots() && r.Policy.Target.Action == policy.Live {
		part = state.KernelPart
	}
	by := e.s.NewerOwner(h, part, r)
	if by == nil && !r.Policy.Target.CVE { // a newer live patch may not fix the CVE, and a shield then does
		by = e.s.NewerOwner(h, state.PartOf(r.Policy.Target), r)
	}
	if by == nil {
		return nil
	}
	return e.replacedBy(by.ID)
}

// replacedBy returns the blocker for a newer rollout. id is "" if that is not known.
func (e *Terms) replacedBy(id string) *Blocker {
	return e.shared(sharedCause{owner: id}, func() *Blocker {
		b := Blocked(KindBusy, "", "taken over by the newer rollout %s", id)
		if id == "" {
			b.Reason = "may already have the change: an earlier release of afloat kept no record of it"
		}
		b.Replaced = true
		return b
	})
}

// dueRevert returns a blocker if the task would defeat a revert, or keep a live patch that is being reverted.
func (e *Terms) dueRevert(h *state.Host, seen *inventory.HostStatus, task *Task) *Blocker {
	reverting := func(id string) bool {
		r := e.s.Rollout(id)
		return r != nil && r.Phase == rollout.PhaseReverting
	}
	if by := e.s.Reverted(h.Live).Rollout; task.act != nil && reverting(by) {
		return Blocked(KindBad, "the bundle is unloaded", "still runs bundle %s, which rollout %s is reverting", h.Live.Short(), by)
	}
	if owner := e.s.Owner(h, task.part()); reverting(owner.Rollout) && e.s.Stands(h, owner, &seen.Report) {
		return Blocked(KindBusy, "the host has reverted it", "has a change that rollout %s is reverting", owner.Rollout)
	}
	for p := range h.Places() { // what the gate has condemned may crash the host during any other action
		condemned := p.Act.Part() != state.Part{} && reverting(p.Rollout) && e.s.Rollout(p.Rollout).StoppedBy != ""
		revertGoesFirst := condemned && p.Act.Reversible() && e.Rollout.Policy.Urgency != policy.Emergency
		if revertGoesFirst && e.s.Stands(h, p, &seen.Report) {
			return Blocked(KindBusy, "the host has reverted it", "has a change that rollout %s is reverting", p.Rollout)
		}
	}
	if task.set == nil {
		return nil
	}
	for _, x := range h.Installs {
		by := e.s.Rollout(x.Rollout)
		if by != e.Rollout && (h.SkipsRevert(by) || RevertStopped(e.s, e.v, by)) {
			continue // that revert waits for an operator
		}
		_, undoing := by.Undoing[seen.ID]
		if whole := x.Pick != "" && reverting(x.Rollout); whole || undoing {
			return Blocked(KindBusy, "the host has undone them", "has updates that rollout %s is reverting", x.Rollout)
		}
	}
	return nil
}

// leased returns a blocker if another rollout has the host's lease. An emergency cuts a soak short, but never an action.
func (e *Terms) leased(h *state.Host, now time.Time) *Blocker {
	lease := e.s.LeaseOf(h, now)
	if lease.Holder == nil {
		lease = e.s.InterruptedSoak(h, now)
	}
	cutsSoak := lease.Phase == rollout.Soaking && e.Rollout.Policy.Urgency == policy.Emergency
	if lease.Holder == nil || cutsSoak {
		return nil
	}
	return e.leasedTo(lease, now)
}

func (e *Terms) leasedTo(lease state.Lease, now time.Time) *Blocker {
	if lease.Holder.ID == e.Rollout.ID {
		return nil
	}
	if !now.Before(lease.Until) {
		lease.Until = time.Time{}
	}
	return e.shared(sharedCause{lease: lease}, func() *Blocker {
		by := lease.Holder
		b := Blocked(KindBusy, "the host is done in rollout "+by.ID, "%s in rollout %s", by.Label(lease.Phase), by.ID)
		b.LeasedUntil = lease.Until
		if lease.Phase == rollout.Soaking {
			b.Until = lease.Until
		}
		return b
	})
}

func (o *Task) part() state.Part {
	if o.act == nil {
		return state.LivePart
	}
	return o.act.Part()
}

// KeepsPlace reports whether the wait ends by itself soon, so that no wave ends without the host.
func (b *Blocker) KeepsPlace() bool {
	awaitsCanary := b.Code == reason.UpdateOnTrial && b.Kind == KindWave
	awaitsReport := b.Code == reason.UpdateListPending || b.Code == reason.ShardsPending
	awaitsLease := !b.LeasedUntil.IsZero()
	return awaitsCanary || awaitsReport || awaitsLease
}
