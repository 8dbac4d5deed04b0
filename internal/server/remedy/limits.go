package remedy

import (
	"cmp"
	"slices"

	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// limit is a budget of a step. A budget counts the hosts of all rollouts, so the steps of a fix share it,
// also with a run of the stored policy.
type limit struct {
	name  string
	hosts terms
	// most is how many hosts may be out of service. It is 0 if the pace decides that, and for a rate.
	most int
	rate policy.Rate
	// total is the number of hosts that the budget counts. excused of them are down, and are added to the limit.
	total, excused int
	// selected is the number of hosts of which the pace takes its share.
	selected int
}

// parallel returns how many hosts may be changed at once.
func (l limit) parallel(pace pace) int {
	return cmp.Or(l.most, max(1, int(pace.share*float64(l.selected))))
}

// fewDown is the share of a policy's hosts that may be down without using up the default of its "unavailable".
const fewDown = 0.25

// limitsOf turns the pace of the stored policies into budgets. The engine applies their budgets, quorums and freezes itself.
func (p *planner) limitsOf(s *step) (all []limit) {
	if !s.method.drains() {
		return nil
	}
	for _, g := range s.guards.pacing(s.method) {
		counted := terms(g.Select.Terms()).labels()
		if !g.Rate.Zero() {
			all = append(all, limit{name: "rate of policy " + g.Name, hosts: counted, rate: g.Rate})
		}
		if g.Down.Zero() || g.Down.Quorum {
			continue
		}
		own, ownDown := p.census(g.Select)
		excusable := g.key("unavailable") == nil && float64(len(ownDown)) <= fewDown*float64(own)
		l := limit{name: "unavailable of policy " + g.Name, hosts: counted, most: max(1, g.Down.Of(own))}
		all = append(all, p.excuse(l, func(h *host) bool { return !excusable && g.Select.Matches(h.Labels) })...)
	}
	if slices.ContainsFunc(all, func(l limit) bool { return l.most > 0 }) {
		return all
	}
	l := limit{name: "fix", hosts: s.cell.labels()}
	l.selected, _ = p.census(s.cell.selector())
	return append(all, p.excuse(l, func(*host) bool { return false })...)
}

// maxExcused is how many hosts that are down a budget leaves out by their IDs. More are added to its limit.
const maxExcused = 100

// excuse keeps the hosts that are down from using up a limit, except those that still count. A second
// limit keeps them from being changed all at once when they return.
func (p *planner) excuse(l limit, counts func(*host) bool) []limit {
	total, down := p.census(l.hosts.selector())
	down = slices.DeleteFunc(down, counts)
	listed := down[:min(len(down), maxExcused)]
	l.total, l.excused = total-len(listed), len(down)-len(listed)
	if len(listed) == 0 {
		return []limit{l}
	}
	ids := listOf(idLabel, listed)
	l.hosts = l.hosts.with(negate(ids))
	return []limit{l, {name: "late hosts, " + l.name, hosts: terms{ids}, rate: policy.Rate{N: l.parallel(pace{share: defaultShare}), Per: state.UsualBoot}}}
}

// census counts the hosts of a budget, and returns those that are down.
func (f Fleet) census(sel fleet.Selector) (total int, down []*host) {
	observers := plan.CountsObservers(sel, "")
	for _, id := range f.Inventory.Hosts() {
		h := f.Inventory.Host(id)
		counts := observers || !h.Observes()
		if !counts || !sel.Matches(h.Labels) || f.State.Host(id).Gone != "" {
			continue
		}
		total++
		if f.down(h) {
			down = append(down, h)
		}
	}
	return total, down
}

// wedged reports whether hosts that a running rollout has not touched have gone down, and use up one of its budgets.
func (f Fleet) wedged(r *rollout.Rollout) bool {
	if r.Stopped() || r.AnyActing() {
		return false
	}
	return slices.ContainsFunc(r.Policy.Budgets, func(b policy.Budget) bool {
		total, down := f.census(b.Select)
		touched := slices.ContainsFunc(down, func(h *host) bool { return f.State.Decided(h.ID).In(r.ID).Admitted() })
		return !b.Unavailable.Zero() && len(down) >= max(1, b.Unavailable.Of(total)) && !touched
	})
}

// namedWave is a wave of a stored policy that has a selector.
type namedWave struct {
	selector string
	hosts    int
}

// orderHosts takes over the waves with a selector, by which a policy puts replicas before their primary.
func (s *step) orderHosts() {
	rest := slices.Clone(s.hosts)
	for _, g := range s.guards.pacing(s.method) {
		waves := &s.before
		for _, w := range g.Waves {
			if w.Select == nil {
				waves = &s.after
				continue
			}
			had := len(rest)
			rest = slices.DeleteFunc(rest, func(h *host) bool { return w.Select.Matches(h.Labels) })
			if len(rest) < had {
				*waves = append(*waves, namedWave{w.Select.String(), had - len(rest)})
			}
		}
	}
	s.unordered = len(rest)
}

// waveOf returns the index of the first wave of a policy that can take a host.
func (g *guard) waveOf(h *host) int {
	if i := slices.IndexFunc(g.Waves, func(w policy.Wave) bool { return w.Select != nil && w.Select.Matches(h.Labels) }); i >= 0 {
		return i
	}
	if i := slices.IndexFunc(g.Waves, func(w policy.Wave) bool { return w.Select == nil }); i >= 0 {
		return i
	}
	return len(g.Waves)
}

// turnsOf returns the wave in which the stored policies would begin with each group. It warns of a
// policy whose order spans several groups, because their rollouts do not wait for each other.
func (p *planner) turnsOf(groups []*group) map[*group]int {
	turns, waves, spans := map[*group]int{}, map[*guard][]int{}, map[*guard]int{}
	for _, g := range groups {
		for _, x := range g.guards.pacing(g.method) {
			var own []int
			for _, h := range g.hosts {
				own = appendNew(own, x.waveOf(h))
			}
			turns[g] = max(turns[g], slices.Min(own))
			waves[x] = appendNew(waves[x], own...)
			spans[x]++
			if spans[x] > 1 && len(waves[x]) > 1 {
				p.warn("the hosts of policy %s need several rollouts, which do not keep the order of its waves; to keep it, fix one wave at a time with --select", x.Name)
			}
		}
	}
	return turns
}
