package control

import (
	"cmp"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// closing returns the event that ends a wave after its soak. It records what was compared, because
// the reports and measurements behind that are not stored.
func (t *turn) closing(r *rollout.Rollout, wave int) rollout.WaveEvent {
	facts := t.Facts(r)
	verdict := gate.Decide(r.Policy.Gate, facts)
	e := rollout.WaveEvent{Wave: wave, What: rollout.WaveCloses, Verdict: verdict.Level, Why: verdict.Why(), Compared: t.compared(r, wave, facts)}
	passed := verdict.Level == gate.LevelGo || verdict.Level == gate.LevelInconclusive
	switch {
	case !passed:
	case r.Policy.Target.Userspace() && len(r.Crashed) == 0: // crash statistics say nothing about it
		e.Why = cmp.Or(e.Compared.Summary(r.Troubled()), "no host was changed")
	case !r.Troubled() && e.Compared.Hosts > 0:
		e.Why = e.Compared.Summary(false)
	}
	return e
}

func (t *turn) compared(r *rollout.Rollout, wave int, facts gate.Facts) gate.Compared {
	use := facts.Resources.Compared[wave]
	c := gate.Compared{Resources: use.Changed, Unchanged: use.Unchanged, Metrics: len(facts.Metrics) > 0 && !r.Passes(gate.RuleMetrics)}
	services := r.Policy.Target.RestartsServices()
	for _, x := range t.Index.All() {
		if place := x.Decided.In(r.ID); place.Wave != wave || !place.Phase.Exposed() {
			continue
		}
		c.Hosts++
		if len(r.Policy.Checks) > 0 && x.Status.Report.PolicyChecks == wire.ChecksOn {
			c.Checks++
		}
		switch {
		case !services:
		case x.Status.Report.Services != nil:
			c.Services++
		default:
			c.Basic++
		}
	}
	return c
}
