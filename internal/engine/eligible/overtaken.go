package eligible

import (
	"slices"

	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// actionOvertaken decides an action for a host that a newer rollout, such as the weekly updates, has
// finished with. The host still gets the action, once, unless a newer target replaces it.
// If decided is false, the general rules of takenBy apply.
func (e *Terms) actionOvertaken(h *state.Host, same sameBlock, act *state.Act) (b *Blocker, decided bool) {
	r := e.Rollout
	if act == nil || same.phase.Acting() || same.phase == rollout.Soaking || r.Policy.Target.Action == policy.Packages ||
		e.s.Rollout(r.ID) == nil || !same.archived && (same.by == nil || !e.s.Newer(same.by, r)) || e.replacedOn(h) {
		return nil, false
	}
	complete := r.PastItsWaves()
	switch {
	case h.ActedFor(r):
		return Blocked(KindHas, "", "was done before a newer rollout took it"), !complete || e.rules.byLastOrder
	case slices.ContainsFunc(h.Earlier, func(a state.Admission) bool { return a.Rollout == r.ID && a.Left != "" && a.Left != rollout.Waiting }):
		return nil, false // it failed
	case complete:
		return nil, h.NeverAdmittedBy(r) && !e.rules.byLastOrder
	}
	return nil, true
}

// sharedWith reports whether the rollout brings fixes that a host may get while its wave in another rollout lingers.
func (e *Terms) sharedWith(h *state.Host, by *rollout.Rollout) bool {
	target := e.Rollout.Policy.Target
	fixes := target.Action == policy.Packages || target.LivePatches() && !by.Policy.Target.LivePatches()
	return fixes && e.s.Shares(h, e.made)
}

// replacedOn reports whether a newer rollout has chosen something else for the same part of a host.
func (e *Terms) replacedOn(h *state.Host) bool {
	own := e.Rollout.Policy.Target.Kind()
	replaces := func(id string) bool {
		by := e.s.Rollout(id)
		if by == nil || !e.s.Newer(by, e.Rollout) {
			return false
		}
		if t := by.Policy.Target; t.Action == policy.Reboot || t.Action == policy.Kernel && t.Name == "" { // it chooses no kernel
			return e.Rollout.Policy.Target.Action == policy.Reboot
		}
		other := by.Policy.Target.Kind()
		return own.Result == other.Result && (own.Result == wire.Exclusive || own.Result == wire.Component && own.Action == other.Action)
	}
	return replaces(h.Rollout) || slices.ContainsFunc(h.Earlier, func(a state.Admission) bool { return replaces(a.Rollout) })
}
