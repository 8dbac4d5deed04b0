package view

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/peers"
)

// PlanInput is all that a forecast rests on.
type PlanInput struct {
	Policy *policy.Policy
	Hosts  []api.Host
	Check  api.PolicyCheck
	// Takes is how long a host is out, or 0 for as long as others Took.
	Takes time.Duration
	Took  []api.ActionDurations
	// From is when the rollout starts, unless Check is that of a later run.
	From   time.Time
	Limits []*policy.Limits
}

// Plan plays the policy ahead on the hosts.
func (in PlanInput) Plan() Plan {
	if in.Check.Run != nil {
		in.From = in.Check.Run.At
	}
	play := in.ofTarget
	if in.Policy.Target.CVE {
		play = in.ofCVE
	}
	out := play()
	out.AddCheck(in.Check)
	if len(out.Times) > 0 {
		out.Starts, out.Changes = in.From.Add(out.Times[0].At).UTC(), in.changes(out.Times)
		measured := func(t api.ActionDurations) bool { return t.Action == api.Action(in.Policy.Target.Kind().Action) }
		if in.Takes == 0 && in.Policy.Target.Disrupts() && !slices.ContainsFunc(in.Took, measured) {
			out.Assumed = out.Times[0].Back - out.Times[0].At
		}
		if out.Stuck == "" {
			out.Ends = in.From.Add(out.Over).UTC()
		}
	}
	return out
}

// PolicyToPlan parses a policy with the default waves that a rollout would give it. check has the canaries that they make room for.
func PolicyToPlan(source []byte, selected func(fleet.Selector) int, check *api.PolicyCheck) (*policy.Policy, error) {
	groups := 0
	if check.Forecast != nil {
		groups = check.Forecast.CanaryGroups
	}
	return policy.Parse(policy.WithWavesFor(source, selected, groups))
}

// AddCheck copies the findings of a check.
func (p *Plan) AddCheck(c api.PolicyCheck) {
	p.Hot, p.Refused, p.Packages, p.ErrorBudget = c.Hot, c.Refused, c.Packages, c.ErrorBudget
	p.Reboots, p.Restarts, p.Run = c.Reboots, c.Restarts, c.Run
}

// Standstill says how many hosts could never start and why, or returns "" if there are none.
func (p Plan) Standstill() string {
	switch {
	case p.Stuck == "":
		return ""
	case len(p.Times) == 0:
		return "no host can start: " + p.Stuck
	}
	return fleet.Count(p.Left) + " cannot start: " + p.Stuck
}

// work returns the hosts with their order, peers, canaries and waits. Older servers tell none of those.
func (in PlanInput) work() []plan.Work {
	all, known := work(in.Policy, in.Hosts, in.Takes, in.Took), in.Check.Forecast
	if known == nil {
		return all
	}
	untested := map[string]*plan.Untested{}
	for _, g := range known.Updates {
		shared := &plan.Untested{Platform: packages.Platform(g.Platform), Releases: g.Untested, InGroup: g.UntestedInGroup, Peers: peers.Group(g.Peers)}
		for _, id := range g.Hosts {
			untested[id] = shared
		}
	}
	groupOf := map[string]peers.Group{}
	for group, ids := range known.Peers {
		for _, id := range ids {
			groupOf[id] = peers.Group(group)
		}
	}
	quorumOf := map[string]peers.Quorum{}
	for _, id := range known.NoQuorum {
		quorumOf[id] = peers.NoQuorum
	}
	for name, ids := range known.MayBeQuorum {
		for _, id := range ids {
			quorumOf[id] = peers.Quorum(name)
		}
	}
	for i := range all {
		id := in.Hosts[i].ID
		all[i].Peers, all[i].Quorum = groupOf[id], quorumOf[id]
		all[i].Order, all[i].Untested = plan.Order(known.Rollout, fleet.HostID(id)), untested[id]
		if b, busy := known.Busy[id]; busy {
			all[i].Busy = &plan.Busy{Back: b.Back, Free: b.Free, Disrupted: b.Disrupted}
		}
	}
	return all
}

// changes groups the hosts that start by what they get, the largest group first.
func (in PlanInput) changes(starts []explain.Start) (out []Left) {
	gets := map[string]string{}
	if known := in.Check.Forecast; known != nil {
		for _, g := range known.Updates {
			text := strings.Join(g.Updates, ", ")
			for _, id := range g.Hosts {
				gets[id] = text
			}
		}
	}
	names, target := map[string][]string{}, in.Policy.Target.String()
	for _, s := range starts {
		h := &in.Hosts[s.Host]
		what := cmp.Or(gets[h.ID], target)
		names[what] = append(names[what], h.Name)
	}
	for what, hosts := range names {
		slices.Sort(hosts)
		out = append(out, Left{Why: what, Hosts: hosts})
	}
	slices.SortFunc(out, func(a, b Left) int { return cmp.Or(len(b.Hosts)-len(a.Hosts), cmp.Compare(a.Why, b.Why)) })
	return out
}

// ForecastInput returns what a forecast of a policy needs from the state.
func (f Fleet) ForecastInput(p *policy.Policy, limits []*policy.Limits) *api.ForecastInput {
	course := explain.CourseOf(f.State, f.Inventory, p, limits, f.Now)
	out := &api.ForecastInput{Rollout: f.State.NextID(), Busy: map[string]api.BusyHost{}, CanaryGroups: course.CanaryGroups}
	f.SetPeers(out, p.Select)
	for _, g := range course.Groups {
		u := &g.Untested
		out.Updates = append(out.Updates, api.PlannedUpdates{Platform: api.Platform(u.Platform), Updates: g.Releases, Untested: u.Releases,
			UntestedInGroup: u.InGroup, Peers: string(u.Peers), Hosts: HostIDs(g.Hosts)})
	}
	wall := func(t time.Time) time.Time {
		if t.IsZero() {
			return t
		}
		return f.Inventory.Wall(t).UTC()
	}
	for id, b := range course.Busy {
		out.Busy[string(id)] = api.BusyHost{Back: wall(b.Back), Free: wall(b.Free), Disrupted: each(b.Disrupted, wall)}
	}
	return out
}

// SetPeers gives the input of a forecast the peer groups and possible quorums of some hosts.
func (f Fleet) SetPeers(in *api.ForecastInput, sel fleet.Selector) {
	in.Peers, in.NoQuorum, in.MayBeQuorum = map[string][]string{}, nil, map[string][]string{}
	for _, id := range f.Inventory.Hosts() {
		h := f.Inventory.Host(id)
		if !sel.Matches(h.Labels) {
			continue
		}
		if h.Peers != "" {
			in.Peers[string(h.Peers)] = append(in.Peers[string(h.Peers)], string(id))
		}
		if h.Quorum == peers.NoQuorum {
			in.NoQuorum = append(in.NoQuorum, string(id))
		} else if h.Quorum != "" {
			in.MayBeQuorum[string(h.Quorum)] = append(in.MayBeQuorum[string(h.Quorum)], string(id))
		}
	}
}

// ActionDurations converts how long actions have taken.
func ActionDurations(all []state.Class) []api.ActionDurations {
	out := make([]api.ActionDurations, len(all))
	for i, t := range all {
		out[i] = api.ActionDurations{Action: api.Action(t.Action), Hardware: t.Hardware, P90S: t.P90().Seconds(), Hosts: len(t.Times)}
	}
	return out
}
