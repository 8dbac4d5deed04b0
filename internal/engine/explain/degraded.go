package explain

import (
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/tally"
)

// Degraded describes a rollout from its records alone, for when StatusOf fails.
func Degraded(r *rollout.Rollout, why string) Status {
	st := ofRecords(r)
	st.Current, st.Waves = true, []WaveStatus{}
	st.Fault = why
	st.Gate = gate.Verdict{Level: gate.LevelHold, Findings: []gate.Finding{{Rule: gate.RuleNoData, Code: reason.RuleInternalError, Level: gate.LevelHold, Text: why}}}
	if !st.showResult(r) {
		st.Tally = tally.Tally{Counts: rollout.Counts{Have: r.Count(rollout.Soaking) + r.Count(rollout.Done)}, Text: "progress is unknown: " + why}
	}
	return st
}
