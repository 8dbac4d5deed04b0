package view

import (
	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/gate"
)

// ErrorBudget converts the status of an error budget, or nil.
func ErrorBudget(s *gate.Status) *api.ErrorBudget {
	if s == nil {
		return nil
	}
	out := &api.ErrorBudget{MinRemaining: s.Min, Waiting: s.Waiting, Code: string(s.Code), Reason: s.Reason()}
	if s.Known {
		out.Remaining = new(s.Remaining)
	}
	return out
}
