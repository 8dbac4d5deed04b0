package policy

import "github.com/afloat-project/afloat/internal/model/fleet"

// Selectors returns the selectors of the policy, of its waves and of its budgets.
func (p *Policy) Selectors() []fleet.Selector {
	all := []fleet.Selector{p.Select}
	for _, w := range p.Waves {
		if w.Select != nil {
			all = append(all, *w.Select)
		}
	}
	for i := range p.Budgets {
		all = append(all, p.Budgets[i].Select)
	}
	return all
}
