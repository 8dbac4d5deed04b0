package httpapi

import (
	"context"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// traceCauses notes what the alerts about policies and stalled rollouts follow from, for catalog.Items.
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
	return err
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
