package control

import (
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// bringBack starts the reverts that disrupt hosts: first on those that the change has harmed, and then on
// the others, as their canaries and the limits allow.
func (t *turn) bringBack(r *rollout.Rollout) {
	p := t.WayBack(r)
	for _, i := range p.Rescue(t.Now, maxHosts-t.hosts) {
		t.revert(r, p, i)
	}
	for !t.full() {
		next := p.Next(0, t.Now, 1)
		if len(next) == 0 || t.revert(r, p, next[0]) { // the next turn knows who waits for the canary
			return
		}
	}
}

// revert orders host i back, and reports whether it is a canary.
func (t *turn) revert(r *rollout.Rollout, p *index.Planner, i int32) (canary bool) {
	t.Index.Given = t.rec.Seq
	seen, h := t.Index.Hosts[i].Status, t.Index.Hosts[i].Decided
	healthy := index.Guards(t.State, r, seen, h)
	act := &state.Act{Action: h.Act.Action, Name: t.wayBack(h), Was: h.Act.Name, WayBack: true, Peers: seen.Peers, Guarded: healthy && !r.RevertsCrashes(),
		Unchecked: !seen.Report.GuardsReverts}
	m := state.Move{Rollout: r.ID, Wave: h.Wave, To: rollout.Reverting, Act: act, Free: p.Harm(i) == plan.Dead, Canary: healthy && index.NeedsCanary(r, seen, h)}
	if !act.Action.EndsBoot() { // otherwise its live patch is for the kernel that it leaves
		m.Live = t.restores(h, seen.Report.Kernel)
	}
	if act.Action == wire.ActionPackages {
		act.Packages = t.undoOrder(r, seen, h)
		act.DowngradeData = downgradesData(r, seen, h, act.Packages)
	}
	t.move(seen, m)
	return m.Canary
}

// brokenByRevert reports whether a host that was healthy has failed its revert in a way that others may too.
// An undo of packages that leaves its host down is a HostDown event instead, because that ends with the repair.
func brokenByRevert(h *state.Host, report *wire.Report) bool {
	failedOrder := report.Phase == wire.PhaseFailed && report.Generation >= h.Generation
	switch {
	case !failedOrder || !healthyBeforeRevert(h) || h.Act.CalledOff:
		return false
	case h.Act.Action == wire.ActionPackages:
		return report.UpdateResult != nil && report.UpdateResult.Redone
	}
	return report.Down.Symptom == ""
}

// lostInRevert reports whether a host that was healthy has gone offline after it began its revert.
func lostInRevert(h *state.Host, seen *inventory.HostStatus) bool {
	began := h.Phase == rollout.Reverting && seen.Report.Generation >= h.Generation && seen.SaysOut()
	return began && healthyBeforeRevert(h)
}

func healthyBeforeRevert(h *state.Host) bool { return h.Act != nil && h.Act.Guarded }
