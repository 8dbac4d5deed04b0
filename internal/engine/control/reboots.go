package control

import (
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// startReboots begins the reboots that live rollouts owe, when they are complete or
// their deadline presses.
func (t *turn) startReboots() {
	for r := range t.faults.Each(t.State.Rollouts()) {
		if r.Hold.Rule == gate.RuleError || !mayOwe(t.Moment, r) {
			continue
		}
		complete := r.Phase == rollout.PhaseComplete
		if press := index.RebootsPressAt(t.Moment, r); !complete && (press.IsZero() || t.Now.Before(press)) {
			continue
		}
		id := t.State.NextID()
		if sample := t.sample(r, id); complete || len(sample) > 0 {
			t.rec.RebootRollouts = append(t.rec.RebootRollouts, state.RebootRollout{Rollout: id, Of: r.ID, Sample: sample})
			return
		}
	}
}

// mayOwe says that the reboots of a live rollout may have to begin.
func mayOwe(t *index.Moment, r *rollout.Rollout) bool {
	return r.Policy.Debt.Reboot != 0 && !r.Policy.DebtIsScheduled() && t.State.RebootsOf(r.ID) == nil && !t.Unheard(r)
}

// sample picks the hosts that boot first.
func (t *turn) sample(r *rollout.Rollout, id string) []fleet.HostID {
	var able []*inventory.HostStatus
	for _, x := range t.Index.All() {
		if r.Phase != rollout.PhaseComplete && !x.Decided.ProvenBy(r) { // its boot would test nothing, and delay its patch
			continue
		}
		if x.Decided != nil && x.Decided.Debt != nil && !t.State.UnderWay(x.Decided) && r.Policy.Select.Matches(x.Status.Labels) && !inventory.Quiet(r, x.Status, t.Now) &&
			eligible.OwnerBlocks(x.Status) == nil && x.Status.Pause == nil && x.Status.Report.Can(wire.ActionReboot) {
			able = append(able, x.Status)
		}
	}
	return eligible.BootSample(able, id, r.Policy.Debt.BootSample)
}
