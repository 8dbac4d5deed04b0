package explain

import (
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/tally"
)

// catchUp shows an incomplete rollout as complete if all its hosts have the change by now. The result stays as it is.
func (st *Status) catchUp(t *index.Moment, r *rollout.Rollout, progress *tally.Count) {
	if st.State() != rollout.StateIncomplete || !st.Coverage.All() {
		return
	}
	// A coverage trusts the last report of an offline host, which may be older than the change.
	if now := progress.Tally(); now.All() {
		st.CaughtUp, st.Tally, st.Reason, st.Waves = true, now, now.Text, wavesOf(r, t.Planner(r).Goal)
	}
}

// KeepCaughtUp copies the figures of a rollout's last status into its final one, if late hosts have completed it.
func (st *Status) KeepCaughtUp(last Status) {
	if last.CaughtUp {
		st.CaughtUp, st.Tally, st.Reason, st.Waves = true, last.Tally, last.Reason, last.Waves
	}
}
