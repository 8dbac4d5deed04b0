package preview

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/server/query"
	"github.com/afloat-project/afloat/internal/server/remedy"
	"github.com/afloat-project/afloat/internal/server/view"
)

// PlanUndo finds the rollouts and hosts that have the last update of a package.
func (s *Planner) PlanUndo(ctx context.Context, req remedy.UndoRequest) (out api.UndoPlan, err error) {
	var unreadable error
	req.Replaced = func(r *rollout.Rollout, source string) map[packages.Package][]string {
		versions, err := s.replacedVersions(ctx, api.HistoryQuery{Rollout: r.ID, Package: source, Select: req.Select.String(), Since: s.clock.Shown(r.Started).Add(-time.Minute)})
		unreadable = cmp.Or(unreadable, err)
		return versions
	}
	err = s.queries.WithCopy(ctx, query.ForQuery, func(f view.Fleet) (err error) {
		out, err = remedy.Undo(remedyFleet(f), req)
		out.Warnings = append(selectorWarnings(ctx, f, req.Select), out.Warnings...)
		return err
	})
	if unreadable != nil { // an undo must not depend on the history
		out.Warnings = append(out.Warnings, "more CVEs may reopen, because the history cannot be read: "+unreadable.Error())
	}
	return out, remedyRefusal(err)
}

// replacedVersions returns the versions that each package in a part of the history has replaced.
func (s *Planner) replacedVersions(ctx context.Context, q api.HistoryQuery) (map[packages.Package][]string, error) {
	versions := map[packages.Package][]string{}
	return versions, s.history.Each(ctx, q, func(e api.HistoryEntry) error {
		for _, x := range e.Items {
			p := packages.Package{Name: x.Name, Version: x.To}
			if x.From != "" && !x.Undo && !slices.Contains(versions[p], x.From) {
				versions[p] = append(versions[p], x.From)
			}
		}
		return nil
	})
}

// RevertCost returns what the revert of a package rollout does to its hosts, or nil for another kind. only may name some updates.
func (s *Planner) RevertCost(ctx context.Context, id string, only []packages.Release) (cost *api.RevertCost, err error) {
	replaced := func(r *rollout.Rollout, source string) map[packages.Package][]string {
		versions, _ := s.replacedVersions(ctx, api.HistoryQuery{Rollout: r.ID, Package: source, Since: s.clock.Shown(r.Started).Add(-time.Minute)}) // a revert must not depend on the history
		return versions
	}
	err = s.queries.WithCopy(ctx, query.ForQuery, func(f view.Fleet) error {
		cost = remedy.RevertCost(remedyFleet(f), f.State.Rollout(id), only, replaced)
		return nil
	})
	return cost, err
}
