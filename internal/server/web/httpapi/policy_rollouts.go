package httpapi

import (
	"cmp"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server"
	"github.com/afloat-project/afloat/internal/server/query"
)

// maxBlockedUpdates limits StoredPolicy.BlockedUpdates.
const maxBlockedUpdates = 100

// unfinishedOf also answers for a policy that is not stored.
func (o *API) unfinishedOf(r *http.Request, name string) ([]api.PolicyRollout, error) {
	var out []api.PolicyRollout
	if err := o.server.Inspect(r.Context(), func(s *state.State, _ *inventory.Inventory, _ time.Time) { out = query.UnfinishedRuns(s, name) }); err != nil {
		return nil, err
	}
	return out, nil
}

// markCaughtUp corrects the state of the incomplete rollouts that late hosts have completed.
func (o *API) markCaughtUp(r *http.Request, all []api.PolicyRollout) error {
	for i := range all {
		if all[i].State != api.RolloutIncomplete {
			continue
		}
		st, _, _, err := o.server.Follow(r.Context(), all[i].ID, query.Nobody)
		if err == nil {
			all[i].State = api.RolloutState(st.State())
		} else if !isNotFound(err) { // an earlier run may be outside the caller's scope
			return err
		}
	}
	return nil
}

// addOutlooks adds what each policy finds on the hosts now. That takes a pass over the fleet, so it
// works on a copy, which it makes only if some policy can find anything.
func (o *API) addOutlooks(r *http.Request, all []api.StoredPolicy) error {
	for i := range all {
		if err := cmp.Or(o.markUnapproved(r, &all[i]), o.markCaughtUp(r, all[i].Rollouts)); err != nil {
			return err
		}
	}
	var blocks bool
	if err := o.server.Inspect(r.Context(), func(s *state.State, _ *inventory.Inventory, _ time.Time) {
		blocks = len(s.BadTargets)+len(s.LocalBlocks()) > 0
	}); err != nil {
		return err
	}
	parsed := map[*api.StoredPolicy]*policy.Policy{}
	for i := range all {
		p, err := command.ParseStored(all[i].Policy) // the policy's reason has the error
		if err == nil && (blocks && p.Target.Action == policy.Packages || all[i].State == api.PolicyIdle && p.Schedule.Continuous() && p.Target.Feed == "") {
			parsed[&all[i]] = p
		}
	}
	if len(parsed) == 0 {
		return nil
	}
	return o.server.InspectCopy(r.Context(), func(s *state.State, v *inventory.Inventory, now time.Time) {
		for out, p := range parsed {
			blocked := command.BlockedUpdates(s, v, p, now)
			if out.BlockedUpdates = blocked[:min(len(blocked), maxBlockedUpdates)]; out.State == api.PolicyIdle {
				out.WaitingHosts = command.Waiting(s, v, p, now)
			}
			if out.WaitingHosts > 0 {
				out.State, out.Reason, out.Code = api.PolicyDue, "", ""
			}
		}
	})
}

// stopPolicy aborts the rollouts of a policy that may still change hosts, also after it was deleted.
func (o *API) stopPolicy(r *http.Request, who audit.Actor, req api.IDRequest) (api.StoppedRollouts, error) {
	out := api.StoppedRollouts{Rollouts: []api.PolicyRollout{}}
	all, err := o.unfinishedOf(r, req.ID)
	if err == nil && len(all) == 0 {
		_, err = o.StoredPolicy(r, req.ID) // the name may be mistyped
	}
	for i := 0; i < len(all) && err == nil; i++ {
		err = o.WithinRollout(r, all[i].ID)
	}
	for i := 0; i < len(all) && err == nil; i++ { // the oldest first, or it would take over the late hosts
		_, err = o.server.Command(r.Context(), who, state.Command{Verb: state.Abort, KeepsRevert: true, Rollout: all[i].ID, Few: limit(r) != "",
			Reason: cmp.Or(req.Reason, "the rollouts of policy "+req.ID+" were stopped")})
		if refused, ok := errors.AsType[*server.RefusedError](err); ok && refused.Code == reason.InvalidState { // it has ended meanwhile
			err = nil
		} else if err == nil {
			out.Rollouts = append(out.Rollouts, all[i])
		}
	}
	return out, err
}

// updateRunning finds the rollouts of an applied policy that have other limits, and changes them if the request asks for that.
func (o *API) updateRunning(r *http.Request, who audit.Actor, out *api.AppliedPolicy, req api.ApplyPolicyRequest) error {
	var ids []string
	err := o.server.Inspect(r.Context(), func(s *state.State, _ *inventory.Inventory, _ time.Time) {
		for _, x := range s.Outdated(out.Name, req.Policy) {
			ids = append(ids, x.ID)
		}
	})
	if !req.UpdateRunning || len(ids) == 0 {
		out.OldLimits = slices.DeleteFunc(ids, func(id string) bool { return o.WithinRollout(r, id) != nil })
		return err
	}
	for _, id := range ids {
		err = cmp.Or(err, o.WithinRollout(r, id))
	}
	if err == nil && !req.DryRun {
		_, err = o.server.Command(r.Context(), who, state.Command{Verb: state.Policy, Standing: &state.PolicyChange{Name: out.Name, Kind: state.PolicyLimits}})
	}
	if err == nil {
		out.NewLimits = ids
	}
	return err
}
