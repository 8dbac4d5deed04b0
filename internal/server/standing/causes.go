package standing

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/history"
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
	ids   []string
	// first is the name of the host whose situation it is.
	first    string
	needs    []needs.Need
	standing api.Standing
	// securityWait is the index of the oldest wait with a security update that the query keeps, or -1.
	securityWait int
	// obstacles are the causes of the updates that the query keeps.
	obstacles []*obstacle
	shown     []api.UpdateObstacle // the same for the row of a host
}

// obstacle is the updates and hosts that share a cause. The detail is that of the first.
type obstacle struct {
	needs.Cause
	down     bool // an update has left its hosts broken
	hosts    api.HostSample
	ids      api.HostIDs
	key      string // set if it is merged over all groups
	releases map[packages.Release]bool
	severity history.Severity
	// first is a host that has the detail.
	first string
}

// obstacleFor returns the obstacle of a cause, and adds it to the list if it is new.
func obstacleFor(all *[]*obstacle, c needs.Cause) *obstacle {
	for _, o := range *all {
		if o.Code == c.Code && o.Rollout == c.Rollout && o.Policy == c.Policy && o.Attention == c.Attention && o.OwnBlock == c.OwnBlock && o.Retried == c.Retried && (c.Code != reason.PackageBlocked && c.Code != reason.PackageUnproven || o.Detail == c.Detail) {
			return o
		}
	}
	o := newObstacle(c)
	*all = append(*all, o)
	return o
}

func newObstacle(c needs.Cause) *obstacle {
	return &obstacle{Cause: c, releases: map[packages.Release]bool{}, severity: history.Unrated}
}

func (o *obstacle) updates() []string {
	var names []string
	for _, r := range slices.Sorted(maps.Keys(o.releases))[:min(len(o.releases), maxUpdates)] {
		names = append(names, string(r))
	}
	return names
}

// assess finds the needs of a group, and adds its hosts to their updates, each with its cause.
func (r *report) assess(g *group) {
	if g.securityWait = -1; g.list < 0 {
		g.needs, _ = needs.Assess(g.Situation)
		return
	}
	l := &r.lists[g.list]
	addHosts(&l.hosts, g.hosts)
	g.List, g.Security = r.Snapshot.lists[g.list], l.security
	var causes []needs.Cause
	g.needs, causes = needs.Assess(g.Situation)
	recorded := make([]*needs.Need, len(causes))
	for at := range g.needs {
		for _, i := range g.needs[at].Updates {
			if g.needs[at].Wait >= 0 {
				recorded[i] = &g.needs[at]
			}
		}
	}
	joined := r.shown(g.Joined)
	for i, c := range causes {
		u := l.updates[i]
		if u == nil || !u.kept {
			continue
		}
		addHosts(&u.hosts, g.hosts)
		since := state.Later(u.neededSince, joined)
		if n := recorded[i]; n != nil {
			if since = r.shown(n.Since); g.securityWait < 0 || n.Wait < g.securityWait {
				g.securityWait = n.Wait
			}
		}
		u.hostsSince = earlier(u.hostsSince, since)
		if c.Code == "" {
			continue
		}
		o := obstacleFor(&g.obstacles, c)
		o.releases[u.release] = true
		u.obstacles = addObstacle(u.obstacles, api.UpdateObstacle{Code: string(c.Code), Detail: c.Detail, Rollout: c.Rollout, Hosts: g.hosts})
		if n := recorded[i]; n != nil && c.Attention {
			o.severity = min(o.severity, n.Severity)
		}
		if kind := needs.KindOf(c.Code); u.security && (kind == needs.Held || kind == needs.Excluded || !g.Offline) {
			r.stuck[stuckUpdate{u.target, counted(kind)}] = true
		}
	}
}

// finish adds the cause that concerns the hosts themselves, and prepares their rows.
func (g *group) finish() {
	g.standing = api.Standing(g.Standing(g.needs))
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

// oldestSecurity returns since when host i has needed a security update, given since when its list has had one.
func (r *report) oldestSecurity(i int, listed time.Time) time.Time {
	switch h, wait := &r.hosts[i], r.groupOf[i].securityWait; {
	case listed.IsZero():
		return listed
	case wait >= 0:
		return r.shown(h.Waits[wait].Since)
	default:
		return state.Later(listed, r.shown(h.Joined))
	}
}
