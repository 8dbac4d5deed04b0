package httpapi

import (
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/server/attention"
	"github.com/afloat-project/afloat/internal/server/view"
)

// Only open rollouts can be held, but a panic also stops a revert and the watch after an abort.
func TestFaultIsReportedInEveryPhase(t *testing.T) {
	const fault = "internal error while reverting hosts: boom"
	for _, phase := range []rollout.Phase{rollout.PhaseRunning, rollout.PhasePaused, rollout.PhaseComplete, rollout.PhaseReverting, rollout.PhaseAborted} {
		r := view.RolloutOf(explain.Status{ID: "r1", Phase: phase, Fault: fault}, time.Now())
		all, _ := attention.OfFleet(api.Overview{}, attention.Findings{Rollouts: []api.Rollout{r}})
		if r.Good || !strings.Contains(r.Reason, fault) || len(all) != 1 || !strings.Contains(all[0].Text, fault) {
			t.Errorf("%s: good %v, reason %q, needs %+v", phase, r.Good, r.Reason, all)
		}
	}
}
