package control

import (
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/engine/tally"
)

// results stores the result of a rollout that has finished. Each takes a pass over the hosts, so a turn stores one.
func (t *turn) results() {
	for r := range t.faults.Each(t.State.Rollouts()) {
		if r.AwaitsResult() && tally.Finished(t.Moment, r) && !tally.AwaitsReports(t.Moment, r) {
			t.rec.Results = append(t.rec.Results, state.Finish{Rollout: r.ID, Result: tally.ResultOf(t.Moment, r)})
			return
		}
	}
}
