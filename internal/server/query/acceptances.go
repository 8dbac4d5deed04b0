package query

import (
	"context"
	"fmt"
	"slices"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/problem"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/reports"
	"github.com/afloat-project/afloat/internal/server/scope"
)

// Acceptances returns the acceptances that are in force, oldest first.
func (s *Service) Acceptances(ctx context.Context) ([]api.Acceptance, error) {
	all, err := s.acceptanceHistory(ctx)
	out, now := []api.Acceptance{}, s.clock.Read()
	for _, e := range all {
		if e.InForce(now.Now) && scope.Of(ctx).CoversText(e.Select) {
			out = append(out, reports.ShowAcceptance(e, now.Shown))
		}
	}
	return out, err
}

// Acceptance returns a stored acceptance, which may have ended.
func (s *Service) Acceptance(ctx context.Context, id string) (api.Acceptance, error) {
	all, err := s.acceptanceHistory(ctx)
	if err != nil {
		return api.Acceptance{}, err
	}
	i := slices.IndexFunc(all, func(e state.AcceptanceEntry) bool { return e.ID == id })
	if i < 0 {
		return api.Acceptance{}, &problem.RefusedError{Code: reason.NotFound, NotFound: true, Reason: fmt.Sprintf("acceptance %.40q not found", id), Hint: `run "afloat need accepted" to see the IDs`}
	}
	return reports.ShowAcceptance(all[i], s.clock.Shown), nil
}

func (s *Service) acceptanceHistory(ctx context.Context) ([]state.AcceptanceEntry, error) {
	return loop.Look(ctx, s.loop, func(f *loop.Fleet) ([]state.AcceptanceEntry, error) { return f.State.AcceptanceHistory(), nil })
}
