package plan

import (
	"fmt"
	"iter"

	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Unbound are hosts that a budget selects and does not bound: they lack the
// label by which it makes groups. Or they are in no budget at all, while nothing else
// keeps them from being out all at once.
type Unbound struct {
	Budget string `json:"budget,omitempty"` // "" for those in none
	Label  string `json:"label,omitempty"`
	Hosts  int    `json:"hosts"` // without the label
	Of     int    `json:"of"`    // that the budget selects
	at     int    // of the budget in its policy
}

func (u Unbound) String() string {
	if u.Budget == "" {
		return fmt.Sprintf("no budget covers %d of %d hosts, so they could all be out of service at once", u.Hosts, u.Of)
	}
	return fmt.Sprintf("budget %s does not cover %d of %s: the label %s is missing", u.Budget, u.Hosts, fleet.Count(u.Of), u.Label)
}

// Spec is the budget in its policy.
func (u Unbound) Spec(p *policy.Policy) *policy.Budget { return &p.Budgets[u.at] }

// UnboundBy lists the budgets that do not bound all the hosts that they select.
// It looks at every host once.
func UnboundBy(p *policy.Policy, hosts iter.Seq[fleet.Labels]) (out []Unbound) {
	if len(p.Budgets) == 0 {
		return nil
	}
	c := CountUnbound(p)
	for l := range hosts {
		c.Add(l)
	}
	return c.List()
}

// UnboundCount is UnboundBy for hosts that are added one by one.
type UnboundCount struct {
	policy  *policy.Policy
	budgets budgetIndex
	counts  []Unbound
	free    Unbound
}

// CountUnbound returns a count without hosts.
func CountUnbound(p *policy.Policy) *UnboundCount {
	return &UnboundCount{policy: p, budgets: newBudgetIndex(p.Budgets), counts: make([]Unbound, len(p.Budgets))}
}

// Add counts a host.
func (c *UnboundCount) Add(l fleet.Labels) {
	p, bound := c.policy, false
	if len(p.Budgets) == 0 {
		return
	}
	c.budgets.each(l, func(b int32) {
		c.counts[b].Of++
		_, has := l[p.Budgets[b].GroupBy]
		if !has {
			c.counts[b].Hosts++
		}
		bound = bound || has || p.Budgets[b].GroupBy == ""
	})
	if p.Select.Matches(l) {
		if c.free.Of++; !bound {
			c.free.Hosts++
		}
	}
}

// List returns the result of UnboundBy.
func (c *UnboundCount) List() (out []Unbound) {
	p, counts, free := c.policy, c.counts, c.free
	for i, u := range counts {
		if b := &p.Budgets[i]; b.GroupBy != "" && u.Hosts > 0 {
			u.Budget, u.Label, u.at = b.Name, b.GroupBy, i
			out = append(out, u)
		}
	}
	if free.Hosts > 1 && p.Loose() {
		out = append(out, free)
	}
	return out
}
