package attention

import (
	"cmp"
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

// Causes notes what the alerts about policies, stalled rollouts and broken hosts follow from.
// Call AddHosts for all hosts if NeedsHosts says so, then AddStops, and then Alerts.
type Causes struct {
	alerts   []api.Alert
	rollouts []explain.Status
	awaited  []*policyHosts
	stuck    map[string]*policy.Policy
}

// policyHosts collects the hosts that a policy selects, or only those that are exposed to its overdue CVEs.
type policyHosts struct {
	alert   int
	policy  *policy.Policy
	overdue bool
	exposed func(*inventory.HostStatus) bool
	ids     []string
}

// TraceCauses starts with a copy of the overview's alerts.
func TraceCauses(n *api.Overview, rollouts []explain.Status, policies []api.StoredPolicy) *Causes {
	c := &Causes{alerts: slices.Clone(n.Needs), rollouts: rollouts, stuck: map[string]*policy.Policy{}}
	anyFault := len(n.Fleet.IDs)+len(n.Fleet.Quarantined) > 0 // otherwise no pass over the hosts can find a cause
	for i := range c.alerts {
		a := &c.alerts[i]
		if reason.Code(a.Code) == reason.RolloutStalled {
			a.Lists.Cause.Hosts = stalledBy(rollouts, a.Rollout)
		}
		if at := slices.IndexFunc(policies, func(p api.StoredPolicy) bool { return p.Name == a.Policy }); at >= 0 {
			c.tracePolicy(i, &policies[at], anyFault)
		}
	}
	return c
}

func (c *Causes) tracePolicy(i int, stored *api.StoredPolicy, anyFault bool) {
	code, outcome, cause := reason.Code(c.alerts[i].Code), reason.Code(stored.Code), &c.alerts[i].Lists.Cause
	p, _ := command.ParseShared(stored.Policy) // an unreadable policy has an alert of its own
	await := func(wanted bool) {
		if wanted && p != nil {
			c.awaited = append(c.awaited, &policyHosts{alert: i, policy: p, overdue: code == reason.CVEOverdue})
		}
	}
	if stored.State == api.PolicyStuck && outcome == reason.HostsNotReady && p != nil {
		c.stuck[stored.Name] = p
	}
	switch {
	case code == reason.CVEOverdue:
		await(anyFault)
	case outcome == reason.HostsNotReady, outcome == reason.TargetUnavailable:
		await(true)
	case code == reason.AwaitingBundle, outcome == reason.PreviousRunStopped, outcome == reason.PreviousRunActive:
		cause.Rollout = stored.Rollout
	default:
		cause.Code = stored.Code
	}
}

// NeedsHosts reports whether AddHosts would find anything.
func (c *Causes) NeedsHosts() bool { return len(c.awaited) > 0 }

// AddHosts examines a part of the hosts.
func (c *Causes) AddHosts(s *state.State, v *inventory.Inventory, hosts []fleet.HostID, now time.Time) {
	for _, x := range c.awaited {
		stored := s.Standing[c.alerts[x.alert].Policy]
		if stored == nil {
			continue
		}
		if x.exposed == nil {
			x.exposed = command.OverdueOn(v, stored, now)
		}
		for _, id := range hosts {
			h := v.Host(id)
			selected := h != nil && h.Report.Boot != "" && x.policy.Select.Matches(h.Labels)
			if selected && (!x.overdue || x.exposed(h)) {
				x.ids = append(x.ids, string(id))
			}
		}
	}
}

// AddStops notes the stopped rollout that has broken the hosts of an alert, or that a stuck policy waits for.
func (c *Causes) AddStops(s *state.State, v *inventory.Inventory, now time.Time) {
	if !slices.ContainsFunc(c.alerts, func(a api.Alert) bool { return aboutRollout(&a) }) {
		return
	}
	brokenBy := map[string]string{}
	for i := range c.rollouts {
		r := s.Rollout(c.rollouts[i].ID)
		if r == nil || !slices.ContainsFunc(c.alerts, func(a api.Alert) bool { return a.Rollout == r.ID }) {
			continue
		}
		for _, id := range slices.Concat(c.rollouts[i].Crashed, eligible.Unrepaired(s, v, r)) {
			brokenBy[string(id)] = r.ID
		}
	}
	for i := range c.alerts {
		a := &c.alerts[i]
		ids, cause := slices.Concat(a.Lists.Hosts...), &a.Lists.Cause
		switch p := c.stuck[a.Policy]; {
		case reason.Code(a.Code) == reason.PolicyStuck && p != nil && cause.Rollout == "":
			cause.Rollout = stoppedBy(s, command.Pending(s, v, p, now).Blocker)
		case KindOf(a).follows&stoppedRollout == 0 || len(ids) == 0:
		case !slices.ContainsFunc(ids, func(id string) bool { return brokenBy[id] != brokenBy[ids[0]] }):
			cause.Rollout = brokenBy[ids[0]]
		}
	}
}

// Alerts returns the alerts with their causes.
func (c *Causes) Alerts() []api.Alert {
	for _, x := range c.awaited {
		c.alerts[x.alert].Lists.Cause.Hosts = api.HostIDs{x.ids}
	}
	return c.alerts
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
