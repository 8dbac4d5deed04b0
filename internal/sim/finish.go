package sim

import (
	"cmp"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/tally"
)

// finish draws up what the run came to.
func (w *world) finish() {
	w.sample(true)
	w.out.Budgets, w.out.Services = w.capacity()
	w.out.Levels = gate.LevelsOf(w.state.Rollout(w.orders[0].id).Policy.Gate)
	switch r := w.state.Rollout(w.orders[0].id); {
	case r.Phase == rollout.PhaseReverting || r.Phase == rollout.PhaseReverted:
		w.out.Verdict = gate.LevelRevert
	case r.Hold.Rule != "":
		w.out.Verdict = gate.LevelHold
	}
	r := w.state.Rollout(w.orders[0].id)
	w.out.Phase, w.out.Reason, w.out.Hold, w.out.Took = r.Phase, r.Reason, r.Hold, cmp.Or(w.rested, w.now)
	w.out.Code, w.out.Ended = r.Code(), r.Since.Sub(w.at(0))
	if last := len(r.Waves) - 1; w.out.Verdict == gate.LevelRevert && r.Over(last) {
		w.out.Late = r.Since.Sub(r.Waves[last].Closed)
	}
	if c := tally.Of(w.view.At(w.state, w.at(w.now)), r); r.Phase == rollout.PhaseComplete && !c.All() {
		w.out.Short = c.Text
	}
	st, _ := explain.StatusOf(w.state, w.view, r.ID, w.at(w.now))
	w.out.State, w.out.Progress = st.State(), st.Tally.Text
	w.out.Exposed, w.out.Counted, w.out.Records = r.Exposure.Exposed, len(r.Crashed), w.state.Seq()
	w.out.Struck = len(r.Facts(w.at(w.now)).Crashed)
	w.out.Waits, w.out.WaitCodes = w.waits()
	w.out.Later = make([]int, len(w.orders)-1)
	for i := range w.hosts {
		if w.hosts[i].broken(w.now) {
			w.out.StillUnhealthy++
		}
		for n := range w.orders {
			if !w.hosts[i].onTarget(w, &w.orders[n]) {
				continue
			}
			if n == 0 {
				w.out.Running++
			} else {
				w.out.Later[n-1]++
			}
		}
	}
	if w.check != nil {
		w.check.end()
	}
}

// mostWaits is up to how many hosts are asked what they wait for.
const mostWaits = 2000

func (w *world) waits() (map[string]int, map[reason.Code]int) {
	if w.over() || len(w.hosts) > mostWaits {
		return nil, nil
	}
	out, codes := map[string]int{}, map[reason.Code]int{}
	for i := range w.hosts {
		e := explain.Explain(w.state, w.view, w.hosts[i].id, w.at(w.now))
		if r := w.state.Rollout(e.Rollout); r != nil && r.Phase == rollout.PhaseRunning && e.Phase == rollout.Waiting {
			out[e.Reason]++
			codes[e.Code]++
		}
	}
	return out, codes
}
