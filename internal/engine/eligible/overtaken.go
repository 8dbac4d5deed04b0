package eligible

import (
	"slices"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// actionOvertaken decides an action for a host that a newer rollout, such as the weekly updates, has
// finished with. The host still gets the action, once, unless a newer target replaces it.
// If decided is false, the general rules of takenBy apply.
func (e *Terms) actionOvertaken(seen *inventory.HostStatus, h *state.Host, same sameBlock, act *state.Act) (b *Blocker, decided bool) {
	r := e.Rollout
	if act == nil || same.by == nil || same.phase.Acting() || same.phase == rollout.Soaking || r.Policy.Target.Action == policy.Packages ||
		e.s.Rollout(r.ID) == nil || !e.s.Newer(same.by, r) || e.replacedOn(h) {
		return nil, false
	}
	boots, complete := act.Action == wire.ActionReboot, r.PastItsWaves()
	rebooted := boots && seen.BootTime > r.Started.Unix()
	switch {
	case h.ActedFor(r):
		return Blocked(KindHas, "", "was done before rollout %s took it", same.by.ID), !complete || e.rules.byLastOrder
	case slices.ContainsFunc(h.Earlier, func(a state.Admission) bool { return a.Rollout == r.ID && a.Left != "" && a.Left != rollout.Waiting }):
		return nil, false // it failed
	case rebooted && act.Name != "" && seen.Report.Kernel.NewerThan(act.Name):
		return Blocked(KindHas, "", "has booted a newer kernel than %s since this rollout began", act.Name), !complete
	case complete:
		return nil, h.NeverAdmittedBy(r) && !e.rules.byLastOrder
	}
	return nil, true
}

// replacedOn reports whether a newer rollout has chosen something else for the same part of a host.
func (e *Terms) replacedOn(h *state.Host) bool {
	own := e.Rollout.Policy.Target.Kind()
	replaces := func(id string) bool {
		by := e.s.Rollout(id)
		if by == nil || !e.s.Newer(by, e.Rollout) {
			return false
		}
		other := by.Policy.Target.Kind()
		return own.Result == other.Result && (own.Result == wire.Exclusive || own.Result == wire.Component && own.Action == other.Action)
	}
	return replaces(h.Rollout) || slices.ContainsFunc(h.Earlier, func(a state.Admission) bool { return replaces(a.Rollout) })
}
