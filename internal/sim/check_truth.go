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
	groupOf := func(h *host) (value string, counts bool) {
		if counts = !h.away && b.Select.Matches(h.labels); counts && b.GroupBy != "" {
			value, counts = h.labels[b.GroupBy]
		}
		return value, counts
	}
	total, out, rescues := map[string]int{}, map[string]int{}, false
	for i := range c.w.hosts {
		h := &c.w.hosts[i]
		if !h.outByOrder() {
			continue
		}
		if value, counts := groupOf(h); counts && c.w.state.Host(h.id).Rollout == r.ID && !c.host(h.id).wasOut {
			out[value]++
			rescues = rescues || c.host(h.id).rescued
		}
	}
	if len(out) == 0 {
		return
	}
	for i := range c.w.hosts {
		if value, counts := groupOf(&c.w.hosts[i]); counts {
			total[value]++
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
