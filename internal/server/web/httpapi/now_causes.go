package httpapi

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// traceCauses notes what the alerts about policies, stalled rollouts and broken hosts follow from, for catalog.Items.
func (o *API) traceCauses(ctx context.Context, n *api.Overview, rollouts []explain.Status, policies []api.StoredPolicy) (err error) {
	anyFault := len(n.Fleet.IDs)+len(n.Fleet.Quarantined) > 0 // otherwise no pass over the hosts can find a cause
	for i := 0; i < len(n.Needs) && err == nil; i++ {
		a := &n.Needs[i]
		code, cause := reason.Code(a.Code), &a.Lists.Cause
		if code == reason.RolloutStalled {
			cause.Hosts = stalledBy(rollouts, a.Rollout)
		}
		at := slices.IndexFunc(policies, func(p api.StoredPolicy) bool { return p.Name == a.Policy })
		if at < 0 {
			continue
		}
		switch p, outcome := &policies[at], reason.Code(policies[at].Code); {
		case code == reason.CVEOverdue:
			if anyFault {
				cause.Hosts, err = o.hostsOfPolicy(ctx, p, true)
			}
		case outcome == reason.HostsNotReady, outcome == reason.TargetUnavailable:
			cause.Hosts, err = o.hostsOfPolicy(ctx, p, false)
		case code == reason.AwaitingBundle, outcome == reason.PreviousRunStopped, outcome == reason.PreviousRunActive:
			cause.Rollout = p.Rollout
		default:
			cause.Code = p.Code
		}
	}
	if err != nil || !slices.ContainsFunc(n.Needs, func(a api.Alert) bool { return a.Rollout != "" && a.Lists.Key == "" }) {
		return err
	}
	return o.traceStops(ctx, n.Needs, rollouts, policies)
}

// traceStops notes the stopped rollout that has broken the hosts of an alert, or that a stuck policy waits for.
func (o *API) traceStops(ctx context.Context, alerts []api.Alert, rollouts []explain.Status, policies []api.StoredPolicy) error {
	stuck := map[string]*policy.Policy{}
	for _, p := range policies {
		if p.State == api.PolicyStuck && reason.Code(p.Code) == reason.HostsNotReady {
			stuck[p.Name], _ = command.ParseStored(p.Policy) // the scheduler has read it
		}
	}
	brokenBy, awaited := map[string]string{}, map[string]string{} // rollouts, by host and by policy
	err := o.server.Inspect(ctx, func(s *state.State, v *inventory.Inventory, now time.Time) {
		for i := range rollouts {
			r := s.Rollout(rollouts[i].ID)
			if r == nil || !slices.ContainsFunc(alerts, func(a api.Alert) bool { return a.Rollout == r.ID }) {
				continue
			}
			for _, id := range slices.Concat(rollouts[i].Crashed, eligible.Unrepaired(s, v, r)) {
				brokenBy[string(id)] = r.ID
			}
		}
		for name, p := range stuck {
			if p != nil {
				awaited[name] = stoppedBy(s, command.Pending(s, v, p, now).Blocker)
			}
		}
	})
	if err != nil {
		return err
	}
	for i := range alerts {
		switch a := &alerts[i]; reason.Code(a.Code) {
		case reason.PolicyStuck:
			a.Lists.Cause.Rollout = cmp.Or(a.Lists.Cause.Rollout, awaited[a.Policy])
		case reason.HostOffline, reason.OutOfRotation, reason.RevertFailed, reason.KernelOops:
			ids := slices.Concat(a.Lists.Hosts...)
			if len(ids) > 0 && !slices.ContainsFunc(ids, func(id string) bool { return brokenBy[id] != brokenBy[ids[0]] }) {
				a.Lists.Cause.Rollout = brokenBy[ids[0]]
			}
		}
	}
	return nil
}

// stoppedBy returns the held or paused rollout that a blocker waits for, or "" if that is not certain.
// A blocker for single updates does not name it.
func stoppedBy(s *state.State, b *eligible.Blocker) string {
	if b == nil {
		return ""
	}
	var stopped []string
	for _, r := range s.Rollouts() {
		if r.Stopped() && r.Policy.Target.Action == policy.Packages {
			stopped = append(stopped, r.ID)
		}
	}
	if b.Kind == eligible.KindHold && len(stopped) == 1 {
		return cmp.Or(b.StoppedBy, stopped[0])
	}
	return b.StoppedBy
}

func stalledBy(rollouts []explain.Status, id string) (hosts api.HostIDs) {
	if at := slices.IndexFunc(rollouts, func(st explain.Status) bool { return st.ID == id }); at >= 0 {
		for _, host := range rollouts[at].StalledBy {
			hosts = append(hosts, []string{string(host)})
		}
	}
	return hosts
}

// hostsOfPolicy returns the hosts that a policy selects, or only those that are exposed to its overdue CVEs.
func (o *API) hostsOfPolicy(ctx context.Context, stored *api.StoredPolicy, overdue bool) (api.HostIDs, error) {
	p, _ := command.ParseStored(stored.Policy) // an unreadable policy has an alert of its own
	if p == nil {
		return nil, nil
	}
	var ids []string
	var exposed func(*inventory.HostStatus) bool
	err := o.server.InspectHosts(ctx, func(s *state.State, v *inventory.Inventory, hosts []fleet.HostID, now time.Time) {
		if s.Standing[stored.Name] == nil {
			return
		}
		if exposed == nil {
			exposed = command.OverdueOn(v, s.Standing[stored.Name], now)
		}
		for _, id := range hosts {
			h := v.Host(id)
			if h == nil || h.Report.Boot == "" || !p.Select.Matches(h.Labels) {
				continue
			}
			if !overdue || exposed(h) {
				ids = append(ids, string(id))
			}
		}
	})
	return api.HostIDs{ids}, err
}
