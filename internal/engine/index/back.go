package index

import (
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// backwards is the policy of the way back: all hosts in one wave inside the
// budgets of how many may be out. Windows and rest periods do not keep a host on
// what was found to be bad, and an emergency waits for nothing but the budgets
// that guard data: both halves of a pair never go together.
func backwards(p *policy.Policy) *policy.Policy {
	out := *p
	out.Waves = []policy.Wave{{Name: "back", Size: policy.Amount{Share: 1}}}
	out.Windows, out.Freezes, out.MinInterval = nil, nil, 0
	out.Budgets = nil
	if p.RevertsUrgently() {
		out.Rate = policy.Rate{}
		if !p.Down.Quorum {
			out.Down = policy.Amount{}
		}
	}
	for _, b := range p.Budgets {
		if p.RevertsUrgently() && !b.Guards() {
			continue
		}
		b.Disruptions = policy.Rate{}
		out.Budgets = append(out.Budgets, b)
	}
	return &out
}

// GoesBack says whether a host must be taken back.
func GoesBack(r rollout.Phase, phase rollout.HostPhase, h *state.Host, report wire.Report) bool {
	switch {
	case phase == rollout.Reverting, h.NoWayBack(phase, report):
		return false
	case r == rollout.PhaseReverting:
		return phase.Acting() || phase.Exposed() || phase == rollout.Failed && h.NeedsWayBack(phase, report)
	}
	return phase.Acting() && !h.Acted(phase, report)
}

// placeBack is what host i is to the way back of a rollout.
func (m *Index) placeBack(p *Planner, i int32, silent bool) plan.State {
	seen, h, r := m.Hosts[i].Status, m.Hosts[i].Decided, p.Rollout
	if h != nil && h.Gone != "" {
		return plan.Absent
	}
	if h == nil || h.Rollout != r.ID {
		if r.Policy.Select.Matches(seen.Labels) {
			return plan.Unfit
		}
		return plan.Other
	}
	phase := r.HostPhase(h.Phase, h.Wave)
	switch _, undoing := r.Undoing[seen.ID]; {
	case phase == rollout.Reverting || phase == rollout.Reverted:
		return plan.Taken
	case r.Phase != rollout.PhaseReverting && !undoing:
	case !silent && !seen.Unheard && GoesBack(rollout.PhaseReverting, phase, h, seen.Report) && h.NeedsWayBack(phase, seen.Report):
		return plan.Fit
	}
	return plan.Unfit
}
