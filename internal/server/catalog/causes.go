package catalog

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/needs"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// maxUpdates is how many updates an alert or an obstacle names.
const maxUpdates = 100

// group is the hosts that are in the same situation, so that their updates have the same causes.
type group struct {
	needs.Situation
	list  int // index in Snapshot.lists, or -1
	hosts api.HostSample
	// first is the name of the host whose situation it is.
	first string
	// obstacles are the causes of the updates that the query keeps.
	obstacles []*obstacle
	shown     []api.UpdateObstacle // the same for the row of a host
}

// obstacle is the updates and hosts that share a cause. The detail is that of the first.
type obstacle struct {
	needs.Cause
	hosts    api.HostSample
	releases map[packages.Release]bool
	// first is a host that has the detail.
	first string
}

// obstacleFor returns the obstacle of a cause, and adds it to the list if it is new.
func obstacleFor(all *[]*obstacle, c needs.Cause) *obstacle {
	for _, o := range *all {
		if o.Code == c.Code && o.Rollout == c.Rollout && o.Policy == c.Policy && o.Attention == c.Attention {
			return o
		}
	}
	o := newObstacle(c)
	*all = append(*all, o)
	return o
}

func newObstacle(c needs.Cause) *obstacle {
	return &obstacle{Cause: c, releases: map[packages.Release]bool{}}
}

func (o *obstacle) updates() []string {
	var names []string
	for _, r := range slices.Sorted(maps.Keys(o.releases))[:min(len(o.releases), maxUpdates)] {
		names = append(names, string(r))
	}
	return names
}

// groupHosts puts each host into the group of its situation.
func (r *report) groupHosts() {
	policies, indexes, now := r.policies.Parse(), map[string]*group{}, r.now.Add(-r.ahead)
	r.hasPolicies, r.groupOf = len(policies) > 0, make([]*group, len(r.hosts))
	var key []byte
	var selecting []*needs.Policy
	for i := range r.hosts {
		h := &r.hosts[i]
		key, selecting = key[:0], selecting[:0]
		for _, p := range policies {
			if key = append(key, 0); p.Select.Matches(h.labels) {
				key[len(key)-1], selecting = 1, append(selecting, p)
			}
		}
		key = h.appendKey(key, now)
		g := indexes[string(key)]
		if g == nil {
			g = &group{Situation: needs.Situation{Host: h.Host, Policies: slices.Clone(selecting), Blocks: r.blocks, Now: now}, list: h.list, first: h.name}
			indexes[string(key)], r.groups = g, append(r.groups, g)
		}
		if h.Joined.Before(g.Joined) {
			g.Joined = h.Joined
		}
		addHost(&g.hosts, h.name)
		r.groupOf[i] = g
	}
}

// findCauses adds the hosts of a group to their updates, each with its cause.
func (r *report) findCauses(g *group) {
	l := &r.lists[g.list]
	addHosts(&l.hosts, g.hosts)
	g.List, g.Security = r.Snapshot.lists[g.list], l.security
	joined := r.shown(g.Joined)
	for i, c := range needs.Causes(g.Situation) {
		u := l.updates[i]
		if u == nil || !u.kept {
			continue
		}
		addHosts(&u.hosts, g.hosts)
		u.hostsSince = earlier(u.hostsSince, state.Later(u.neededSince, joined))
		if c.Code == "" {
			continue
		}
		obstacleFor(&g.obstacles, c).releases[u.release] = true
		u.obstacles = addObstacle(u.obstacles, api.UpdateObstacle{Code: string(c.Code), Detail: c.Detail, Rollout: c.Rollout, Hosts: g.hosts})
		if kind := needs.KindOf(c.Code); u.security && (kind == needs.Held || kind == needs.Excluded || !g.Offline) {
			r.stuck[stuckUpdate{u.target, counted(kind)}] = true
		}
	}
}

// finish adds the cause that concerns the hosts themselves, and prepares their rows.
func (g *group) finish() {
	explained := slices.ContainsFunc(g.obstacles, func(o *obstacle) bool { return needs.KindOf(o.Code) != needs.Held })
	if c := g.HostCause(explained); c.Code != "" {
		obstacleFor(&g.obstacles, c)
	}
	for _, o := range g.obstacles {
		g.shown = append(g.shown, api.UpdateObstacle{Code: string(o.Code), Detail: o.Detail, Rollout: o.Rollout, Updates: o.updates()})
	}
}

// stuckUpdate is a security update with the kind of one of its causes.
type stuckUpdate struct {
	target
	kind needs.Kind
}

// counted returns the kind under which the summary counts a cause.
func counted(kind needs.Kind) needs.Kind {
	if kind == needs.Failed || kind == needs.LeftOut {
		return needs.Blocked
	}
	return kind
}

// addObstacle adds hosts to the obstacles of a package, which has one for each code.
func addObstacle(all []api.UpdateObstacle, o api.UpdateObstacle) []api.UpdateObstacle {
	at, found := slices.BinarySearchFunc(all, o.Code, func(o api.UpdateObstacle, code string) int { return cmp.Compare(o.Code, code) })
	if !found {
		all = slices.Insert(all, at, api.UpdateObstacle{Code: o.Code, Detail: o.Detail, Rollout: o.Rollout})
	}
	addHosts(&all[at].Hosts, o.Hosts)
	return all
}

// countCauses adds the counts by cause to a summary.
func (r *report) countCauses(sum *api.UpdateSummary) {
	counts := map[needs.Kind]int{}
	for u := range r.stuck {
		counts[u.kind]++
	}
	sum.BlockedSecurity, sum.ExcludedSecurity, sum.HeldSecurity = counts[needs.Blocked], counts[needs.Excluded], counts[needs.Held]
	for _, g := range r.groups {
		if slices.ContainsFunc(g.obstacles, func(o *obstacle) bool { return needs.KindOf(o.Code) == needs.SetAside }) {
			addHosts(&sum.SetAside, g.hosts)
		}
	}
}

// since returns since when a host has needed something that its list has had since a time.
func (r *report) since(h *host, listed time.Time) time.Time {
	if listed.IsZero() {
		return listed
	}
	return state.Later(listed, r.shown(h.Joined))
}
