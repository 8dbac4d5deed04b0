package sim

import (
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
)

// truth tests the budgets against the hosts themselves, whatever the server
// believes of them: how many of a group are out of service by its order. A
// rollout can answer only for its own orders: others have other budgets, and a
// host that they left out of service costs it nothing.
func (c *checker) truth() {
	for _, r := range c.w.state.Rollouts() {
		if !r.Policy.Disrupts() || !r.AnyActing() { // nobody goes out without an order
			continue
		}
		hurries := r.Policy.RevertsUrgently() && r.Phase == rollout.PhaseReverting // what only bounds the work does not count then
		for _, b := range r.Policy.Budgets {
			if (!b.Unavailable.Zero() || b.Order != "") && (!hurries || b.Guards()) {
				c.trueBudget(r, b)
			}
		}
		if !r.Policy.Down.Zero() && !hurries {
			own := policy.Budget{Name: "unavailable", Select: r.Policy.Select, Unavailable: r.Policy.Down}
			if r.Policy.DownByDefault {
				own.Absences = policy.FewExcused
			}
			c.trueBudget(r, own)
		}
	}
}

func (c *checker) trueBudget(r *rollout.Rollout, b policy.Budget) {
	counts := func(h *host) bool {
		_, grouped := h.labels[b.GroupBy]
		return !h.away && (grouped || b.GroupBy == "") && b.Select.Matches(h.labels)
	}
	total, out, rescues := map[string]int{}, map[string]int{}, false
	for i := range c.w.hosts {
		if h := &c.w.hosts[i]; h.outByOrder() && counts(h) && c.w.state.Host(h.id).Rollout == r.ID && !c.host(h.id).wasOut {
			out[h.labels[b.GroupBy]]++
			rescues = rescues || c.host(h.id).rescued
		}
	}
	if len(out) == 0 {
		return
	}
	for i := range c.w.hosts {
		if h := &c.w.hosts[i]; counts(h) {
			total[h.labels[b.GroupBy]]++
		}
	}
	for value, n := range out {
		limit := b.Unavailable.Of(total[value])
		if b.Order != "" {
			limit = min(1, total[value])
		}
		if rescues && b.Absences != policy.AbsencesCount { // a default limit lets a quarter of the hosts leave a harmful change
			limit = max(limit, total[value]/4)
		}
		if n > limit {
			c.w.fail("budget %s %s: %d of %d hosts are out by order at %s (limit: %d)", b.Name, value, n, total[value], c.w.now, limit)
		}
	}
}
