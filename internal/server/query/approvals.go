package query

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/scope"
)

// Approvals returns the open approvals in the context's scope, oldest first.
func (s *Service) Approvals(ctx context.Context) ([]state.Approval, error) {
	all, err := loop.Look(ctx, s.loop, func(f *loop.Fleet) ([]state.Approval, error) { return f.State.Approvals(s.clock.Now()), nil })
	return slices.DeleteFunc(all, func(a state.Approval) bool { return !scope.Of(ctx).CoversText(a.Select) }), err
}

// ShowApproval converts an approval for the API.
func (s *Service) ShowApproval(a state.Approval) api.Approval {
	out := api.Approval{ID: a.ID, Kind: api.ApprovalKind(a.Verb), Done: a.Done, Rollout: a.Rollout, Select: a.Select, Hosts: a.Hosts, By: a.By, At: s.clock.Shown(a.At), Reason: a.Reason}
	if !a.Done {
		out.Expires = s.clock.Shown(a.At.Add(state.RequestLasts))
	}
	switch {
	case a.Verb == state.Accept:
		out.Change = fmt.Sprintf("accept %s until %s", a.Need.Subject, s.clock.Shown(a.Need.Until).UTC().Format(time.DateOnly))
	case a.Verb == state.Withdraw:
		out.Change = "withdraw bundle " + a.Bundle
	case a.Local:
		out.Change = fmt.Sprintf("undo %s on hosts with %s", strings.Join(a.Packages, ", "), a.Select)
	case len(a.Packages) > 0:
		out.Change = fmt.Sprintf("revert %s in rollout %s", strings.Join(a.Packages, ", "), a.Rollout)
	default:
		out.Change = "revert rollout " + a.Rollout
	}
	return out
}

// RunsAwaitingApproval returns the IDs of the runs of a policy's revision that an operator could resume as their second person.
func (s *Service) RunsAwaitingApproval(ctx context.Context, who audit.Actor, revision string) ([]string, error) {
	return loop.Look(ctx, s.loop, func(f *loop.Fleet) (ids []string, _ error) {
		for _, r := range f.State.Rollouts() {
			if r.Revision == revision && command.AwaitsSecondPerson(r) && r.Person != who.Individual() {
				ids = append(ids, r.ID)
			}
		}
		return ids, nil
	})
}

// ShownApprovals is Approvals for the API.
func (s *Service) ShownApprovals(ctx context.Context) ([]api.Approval, error) {
	all, err := s.Approvals(ctx)
	out := make([]api.Approval, len(all))
	for i, a := range all {
		out[i] = s.ShowApproval(a)
	}
	return out, err
}
