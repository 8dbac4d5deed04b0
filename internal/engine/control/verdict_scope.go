package control

import (
	"slices"

	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
)

// bindsOwnHosts reports whether what the gate blocks with a change binds only the rollout's hosts.
// Other policies then test it on canaries of their own.
func (t *turn) bindsOwnHosts(r *rollout.Rollout, c rollout.Change) bool {
	switch {
	case c.Phase != rollout.PhaseReverting && c.By != state.RuleBoot:
		return false
	case r.Limited:
		return true
	case !r.Partial() || len(r.Crashed) > r.Pardoned:
		return false
	case c.By == gate.RuleUnhealthy && len(r.Sets) > 0 && len(r.Unhealthy) < gate.RevertHosts:
		return true // an update whose failure a second host has confirmed is blocked already
	case c.By == gate.RuleUnhealthy:
		return !slices.ContainsFunc(r.Unhealthy, func(f gate.Failure) bool { return !r.FailedOwnChecks(f.Reason) })
	}
	return c.By == gate.RuleMetrics
}

// countProofs proves the updates that have just passed all waves on most working hosts. The
// scheduler counts the others again from time to time.
func (t *turn) countProofs() {
	for p := range t.State.ProofClocks() {
		if p.Pending == state.Uncounted {
			t.event(eligible.CountProof(t.State, t.Inventory, p, t.Now))
		}
	}
}
