package query

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/server/enrol"
)

// StoredPolicies returns the wanted ones by name, whatever the context's scope.
func (s *Service) StoredPolicies(ctx context.Context, wanted func(name string) bool) ([]api.StoredPolicy, error) {
	type found struct {
		state.StoredPolicy
		run      api.RolloutState
		rollouts []api.PolicyRollout
	}
	all := map[string]found{}
	err := s.loop.Inspect(ctx, func(st *state.State, _ *inventory.Inventory, _ time.Time) {
		for name, p := range st.Standing {
			if last := st.Rollout(p.Rollout); wanted(name) {
				all[name] = found{*p, runState(last), UnfinishedRuns(st, name)}
			}
		}
	})
	if err != nil {
		return nil, err
	}
	out := []api.StoredPolicy{}
	for _, name := range slices.Sorted(maps.Keys(all)) { // parsed here, because hosts wait for the event loop
		p := describePolicy(name, all[name].StoredPolicy, all[name].run != "", s.clock.Wall())
		if p.State == api.PolicyRunning {
			p.RunState = all[name].run
		}
		p.Rollouts = all[name].rollouts
		out = append(out, p)
	}
	return out, nil
}

func describePolicy(name string, p state.StoredPolicy, active bool, wall time.Time) api.StoredPolicy {
	out := api.StoredPolicy{Name: name, Policy: p.Text, By: p.By, KeyID: enrol.KeyOf(p.By), Applied: p.Applied, Rollout: p.Rollout, State: api.PolicyIdle,
		Revision: state.Revision(p.Text), ApprovedBy: p.Approver.By, Reason: p.Outcome.Reason, Code: string(p.Outcome.Code), Since: p.Outcome.At}
	if parsed, err := command.ParseShared(p.Text); err == nil { // otherwise the outcome has the error
		next := p.NextRun(parsed.Schedule)
		out.Target, out.Schedule, out.Next = parsed.Target.String(), parsed.Schedule.String(), parsed.RunAt(next).UTC()
		if p.Suspended == "" {
			out.NextRuns = parsed.Runs(next)
		}
		if !out.Next.Equal(next) && p.Suspended == "" {
			out.MovedFrom = next.UTC()
		}
		if p.Skipped.After(wall) {
			out.Skips = p.Skipped
		}
		if !p.Owed.IsZero() && !p.Owed.After(p.Handled) {
			out.AwaitsProof = parsed.Packages.From
		}
	} else if outline, err := policy.Outline([]byte(p.Text)); err == nil {
		out.Target, out.Schedule = outline.Target.String(), outline.Schedule.String()
	}
	switch {
	case p.Suspended != "":
		out.State, out.Reason, out.Code, out.Next = api.PolicySuspended, p.Suspended, string(reason.Operator), time.Time{}
	case p.Refresh.ID != 0:
		out.State, out.Code, out.Reason = api.PolicyDue, string(reason.RefreshingLists), "the rollout starts once its hosts have refreshed their package lists"
	case p.Outcome.Kind == state.Blocked:
		out.State, out.Queued = api.PolicyBlocked, p.Outcome.Queued
	case p.Outcome.Kind == state.Stuck:
		out.State = api.PolicyStuck
	case p.Requested:
		out.State = api.PolicyDue
	case active:
		out.State = api.PolicyRunning
	}
	return out
}

// UnfinishedRuns returns those of a policy.
func UnfinishedRuns(s *state.State, name string) (out []api.PolicyRollout) {
	for _, r := range command.Unfinished(s, name) {
		out = append(out, api.PolicyRollout{ID: r.ID, Phase: string(r.Phase), State: api.RolloutState(explain.RecordedState(r))})
	}
	return out
}

// runState returns StoredPolicy.RunState for a policy's latest run, which may be nil.
func runState(last *rollout.Rollout) api.RolloutState {
	switch {
	case last == nil || !command.Active(last):
		return ""
	case last.Phase == rollout.PhasePaused || last.Phase == rollout.PhaseReverting:
		return api.RolloutState(last.Phase)
	case last.Held():
		return api.RolloutHeld
	}
	return api.RolloutRunning
}

// ReadablePolicies returns the stored policies in the context's scope. A change must
// read all of them, or it would take another team's name as free.
func (s *Service) ReadablePolicies(ctx context.Context) ([]api.StoredPolicy, error) {
	all, err := s.StoredPolicies(ctx, func(string) bool { return true })
	return slices.DeleteFunc(all, func(p api.StoredPolicy) bool { return !PolicyInScope(ctx, p.Policy) }), err
}
