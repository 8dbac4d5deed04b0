package control

import (
	"slices"

	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// maxRetired bounds the rollouts that one record retires.
const maxRetired = 20

// retires takes rollouts out of the State that have nothing to give any more: no
// host has or goes back to what they brought, and none that joins would get it,
// as a newer rollout brings the same hosts something newer.
func (t *turn) retires() {
	if !t.Inventory.Archives {
		return
	}
	var old []*rollout.Rollout
	for r := range t.faults.Each(t.State.Rollouts()) {
		if r.AwaitsResult() || t.State.AwaitsUndo(r) { // a host that returns undoes its updates while it has the old files
			continue
		}
		if at := state.ExpiresAt(r); !at.IsZero() && !t.Now.Before(at) && t.State.Settled(r, t.Now) && !t.State.ServesLateHosts(r) && len(t.rec.Retires) < maxRetired {
			if !t.strandAbsent(r) {
				t.rec.Retires = append(t.rec.Retires, r.ID)
			}
		} else if len(r.Sets) == 0 && t.State.Settled(r, t.Now) && (r.Phase.Over() || t.outdated(r)) && (r.Of == "" || t.State.Rollout(r.Of) == nil) {
			old = append(old, r)
		}
	}
	if len(old) == 0 {
		return
	}
	used, lives := t.inUse()
	for _, r := range old {
		if !used[r.ID] && !slices.ContainsFunc(r.Bundles, func(d bundle.Digest) bool { return lives[d] }) && len(t.rec.Retires) < maxRetired {
			t.rec.Retires = append(t.rec.Retires, r.ID)
		}
	}
}

// forgets lets go of hosts that are enrolled no more. One that leaves an open wave makes
// room in it for another, which begins its soak; in a wave that is over it counts on as
// long as there are others to come, as it was one of so many.
func (t *turn) forgets() {
	for _, id := range t.Index.Revoked {
		if h := t.State.Decided(id); h != nil && !t.full() && !h.Phase.Acting() && !t.needed(id, h) {
			t.hosts++
			t.rec.Forgets = append(t.rec.Forgets, id)
		}
	}
}

// needed says that a rollout counts on a host that is enrolled no more, or that a person has
// yet to look at what became of it.
func (t *turn) needed(id fleet.HostID, h *state.Host) bool {
	by := []string{h.Rollout}
	for _, k := range []*state.CarriedPatch{h.Kept, h.Before} {
		if k != nil {
			by = append(by, k.Rollout)
		}
	}
	return slices.ContainsFunc(by, func(of string) bool {
		r := t.State.Rollout(of)
		switch {
		case r == nil || r.Phase == rollout.PhaseComplete || r.Phase.Over():
			return false
		case of == h.Rollout && soaksStill(r, h):
			return t.Inventory.Revoked[id] && !r.Passes(gate.RuleGone) || t.Inventory.Departed[id] // see departures
		}
		return true
	})
}

// soaksStill says that a host of the rollout is in the soak of an open wave.
func soaksStill(r *rollout.Rollout, h *state.Host) bool {
	return h.Phase == rollout.Soaking && !r.Over(h.Wave)
}

// inUse are the rollouts whose order or change enrolled hosts have, and the live patches that
// they have or go back to.
func (t *turn) inUse() (rollouts map[string]bool, lives map[bundle.Digest]bool) {
	rollouts, lives = map[string]bool{}, map[bundle.Digest]bool{}
	for i := range t.Index.All() {
		h := t.Index.Hosts[i].Decided
		if h == nil {
			continue
		}
		rollouts[h.Rollout], lives[h.Live], lives[h.Prev] = true, true, true
		for p := range h.Places() {
			if p.Act != nil && !rollouts[p.Rollout] && t.keepsRollout(&t.Index.Hosts[i], p) {
				rollouts[p.Rollout] = true
			}
		}
		for _, d := range h.Older {
			lives[d] = true
		}
		if h.Kept != nil {
			rollouts[h.Kept.Rollout] = true
		}
	}
	return rollouts, lives
}

// keepsRollout reports whether the order of a place can still be reverted, owns a part, or is the way back of one.
func (t *turn) keepsRollout(x *index.Host, p state.Place) bool {
	r := t.State.Rollout(p.Rollout)
	switch {
	case r == nil || !p.Phase.Exposed():
		return false
	case r.Feed.ShieldedCVE() != "" && !t.Inventory.CVEs.Case(r.Feed.CVE, x.Status.Report.Kernel).Absent():
		return true // its blocks are in force, or return with the revert of a live patch
	case p.Act.Reversible() && t.Now.Before(state.KeptUntil(r)):
		return true
	}
	owner := t.State.Owner(x.Decided, p.Act.Part())
	return owner.Act != nil && (owner.Act.Was == p.Act.Name || t.State.Stands(x.Decided, p, &x.Status.Report))
}

// outdated says that a newer rollout, which is settled itself, brings all hosts
// that this one selects the same kind of thing; or that its CVE has given way to later ones.
func (t *turn) outdated(r *rollout.Rollout) bool {
	target := r.Policy.Target
	if target.CVE && t.State.Tracking(cve.ID(target.Name)) == nil || r.Feed != nil && target.Feed == "" { // the policy starts new shields and reboots for late hosts
		return true
	}
	for _, id := range slices.Backward(t.State.RolloutIDs) {
		by := t.State.Rollout(id)
		switch {
		case by == r:
			return false
		case !t.State.Rests(by, t.Now) || !by.Policy.Select.All() && by.Policy.Select.String() != r.Policy.Select.String():
		case r.Policy.Reboot == policy.RebootRequired && by.Policy.Reboot != policy.RebootRequired:
		case by.Policy.Target == target, by.Policy.Target.Action == target.Action && t.replaces(by, r):
			return true
		}
	}
	return false
}

// replaces says that hosts which would get one target get a newer one instead: a
// kernel, a machine, or a live patch for each kernel that has one.
func (t *turn) replaces(by, r *rollout.Rollout) bool {
	if r.Policy.Target.CVE || by.Policy.Target.CVE { // it may bring other things than live patches
		return false
	}
	if target := r.Policy.Target; target.Disrupts() {
		return target.Kind().Result == wire.Exclusive && (r.PaysDebt() || !by.PaysDebt()) // that reboots only hosts with debt
	}
	for d, e := range t.Inventory.Catalog {
		if e.Manifest.Name != r.Policy.Target.Name || eligible.Unusable(t.State, t.Inventory, d) != "" {
			continue
		}
		if _, b := eligible.BundleFor(t.State, t.Inventory, by.Policy.Target.Name, e.Manifest.Kernel); b != nil {
			return false
		}
	}
	return true
}
