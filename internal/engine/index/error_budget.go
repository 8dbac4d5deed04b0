package index

import (
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/rollout"
)

// ErrorBudget returns the status of a rollout's error budget, or nil if none applies.
func (m *Index) ErrorBudget(r *rollout.Rollout, now time.Time) *gate.Status {
	if m.view.ErrorBudgets == nil || !r.Policy.HasErrorBudget() || r.Phase.Ending() {
		return nil
	}
	s := gate.JudgeBudget(r.Policy.ErrorBudget, m.view.ErrorBudgets[r.ID], now)
	return &s
}

// deferral returns the blocker of a rollout's disruptive tasks, or the zero value. It has no
// figures, so that a planner is rebuilt only when the verdict changes.
func (m *Index) deferral(r *rollout.Rollout, now time.Time) eligible.Blocker {
	s := m.ErrorBudget(r, now)
	switch {
	case s == nil || s.Code == "":
		return eligible.Blocker{}
	case s.Code == reason.ErrorBudgetLow:
		return eligible.Blocker{Kind: eligible.KindBudget, Code: s.Code, Reason: "too little error budget is left", Frees: "enough of the budget is left again"}
	}
	return eligible.Blocker{Kind: eligible.KindBudget, Code: s.Code, Reason: "the error budget is unknown", Frees: "the budget is measured, and enough is left"}
}

// Deferred reports whether host i waits for the error budget.
func (p *Planner) Deferred(i int32) bool { return p.Blocks[i] == &p.deferral }
