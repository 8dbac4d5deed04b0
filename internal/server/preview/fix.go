package preview

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/query"
	"github.com/afloat-project/afloat/internal/server/refusal"
	"github.com/afloat-project/afloat/internal/server/remedy"
	"github.com/afloat-project/afloat/internal/server/view"
)

// PlanFix chooses a remedy for each selected host. took is how long actions have taken.
func (s *Planner) PlanFix(ctx context.Context, req remedy.Request, took []api.ActionDurations) (out api.FixPlan, err error) {
	tooLong := withinWarnings(req.Within)
	req.Within = min(req.Within, maxWithin)
	err = s.queries.WithCopy(ctx, query.ForPlan, func(f view.Fleet) (err error) {
		out, err = remedy.Fix(remedyFleet(f), req, func(text string, supersede []string) (remedy.Preview, error) {
			return s.previewFix(ctx, f, text, supersede, took)
		})
		out.Warnings = slices.Concat(selectorWarnings(ctx, f, req.Select), tooLong, out.Warnings)
		return err
	})
	for i := range out.Steps {
		out.Steps[i].Blocked = cmp.Or(refusal.Response(refusal.IfStopped(s.brake.Stopped())), out.Steps[i].Blocked)
	}
	if s.shard != "" {
		out.Warnings = append(out.Warnings, "the fix covers only the hosts of shard "+string(s.shard))
	}
	return out, remedyRefusal(err)
}

func remedyFleet(f view.Fleet) remedy.Fleet {
	return remedy.Fleet{State: f.State, Inventory: f.Inventory, Now: f.Now}
}

func remedyRefusal(err error) error {
	if e, ok := errors.AsType[*remedy.Error](err); ok {
		return refusal.New(e.Code, e.Hint, "%s", e.Reason)
	}
	return refusal.From(err)
}

func (s *Planner) previewFix(ctx context.Context, f view.Fleet, text string, supersede []string, took []api.ActionDurations) (out remedy.Preview, _ error) {
	c := &policyCheck{Fleet: f, start: state.Command{Verb: state.Start, Policy: text}, out: &api.PolicyCheck{}}
	err := s.ReadPolicy(&c.start)
	if err == nil {
		err = c.examine(ctx, s.shard)
	}
	if err == nil {
		err = s.judge(c, supersede)
	}
	out.Refused = cmp.Or(refusal.Response(err), c.out.Refused)
	if out.Refused != nil {
		return out, nil
	} else if err != nil {
		return out, err
	}
	if budget := view.ErrorBudget(s.watcher.PreviewBudget(ctx, c.start.Parsed)); budget != nil && budget.Waiting {
		out.Refused = &api.ErrorResponse{Code: budget.Code, Error: budget.Reason}
	}
	out.Restarts = c.out.Restarts
	_, services := explain.Services(f.State, f.Inventory, c.start.Parsed, f.Now)
	for _, text := range slices.Concat(explain.Unfixes(f.State, f.Inventory, c.start.Parsed), services) {
		out.Warnings = append(out.Warnings, strings.TrimPrefix(text, "warning: "))
	}
	if command.ExceedsAlone(f.Inventory, s.alone, f.Inventory.Selecting(c.start.Parsed.Select)) {
		out.Warnings = append(out.Warnings, "the fix selects more hosts than one operator may change alone, so a second operator must resume its rollout")
	}
	f.SetPeers(c.out.Forecast, fleet.Selector{}) // an inherited limit also counts the peers that the fix does not select
	expected, err := c.forecast(took, f.Inventory.Wall(f.Now))
	out.Forecast = expected.Forecast
	return out, err
}
