package policy

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Limits are the part of a stored policy that protects its hosts against every rollout. They are never changed.
type Limits struct {
	Policy string
	Select fleet.Selector
	// Budgets include a top-level "unavailable: quorum".
	Budgets []Budget
	Freezes []Freeze
	// Checks tell whether a member of one of its quorums is serving.
	Checks  wire.HealthChecks
	quorums []*Budget
}

// ReadStored reads a stored policy, which may lack waves. It skips the checks for new policies, so
// that a stricter release does not drop the limits of an older one.
func ReadStored(source string) (*Policy, error) {
	d, _, err := readDocument([]byte(source))
	if err != nil {
		return parseStored([]byte(source))
	}
	if d.Waves.at == nil {
		d.Waves.list = []rawWave{{Size: text{s: "100%"}}}
	}
	return d.policy()
}

// Limits returns the limits as they were written, whatever the urgency, or nil if there are none.
func (p *Policy) Limits() *Limits {
	l := &Limits{Policy: p.Name, Select: p.Select, Budgets: p.Budgets, Freezes: p.Freezes, Checks: p.Checks}
	if p.calm != nil {
		l.Budgets, l.Freezes = p.calm.budgets, p.calm.freezes
	}
	if p.Down.Quorum {
		l.Budgets = append(slices.Clip(l.Budgets), Budget{Name: "unavailable", Select: p.Select, Unavailable: p.Down})
	}
	if len(l.Budgets)+len(l.Freezes) == 0 {
		return nil
	}
	for i := range l.Budgets {
		if b := &l.Budgets[i]; b.Unavailable.Quorum {
			l.quorums = append(l.quorums, b)
		}
	}
	return l
}

// MayDrain reports whether a rollout of the policy may take a host out of service. Unlike Disrupts,
// it is false for shields and vendors' live patches.
func (p *Policy) MayDrain() bool {
	return p.Target.Kind().Drain != wire.DrainNever || p.Fallback == FallbackReboot
}

// RevertsUrgently reports whether a revert keeps only the budgets that protect data.
func (p *Policy) RevertsUrgently() bool { return p.Urgency == Emergency && !p.pacedRevert }

// Owns reports whether the limits are those of the stored policy that p is a run of.
func (p *Policy) Owns(l *Limits) bool {
	return l.Policy == p.Name || p.Run != nil && l.Policy == p.Run.Policy
}

// Under returns the policy with the stored limits that bind its rollouts. The result is only for
// planning, and must not be passed to Under again.
func (p *Policy) Under(stored []*Limits) *Policy {
	if len(stored) == 0 {
		return p
	}
	out := *p
	if p.MayDrain() {
		out.Budgets = p.BudgetsUnder(stored)
	}
	for _, l := range stored {
		applies := p.MayDrain() || p.Owns(l)
		if applies && len(l.Freezes) > 0 && p.Urgency != Emergency && !p.hasFreezes(l) {
			out.FrozenBy = append(slices.Clip(out.FrozenBy), l)
		}
	}
	return &out
}

func (p *Policy) hasFreezes(l *Limits) bool {
	return slices.EqualFunc(p.Freezes, l.Freezes, func(a, b Freeze) bool { return a.text == b.text })
}

// BudgetsUnder returns the policy's budgets, and then the stored ones. Copies of one budget in many policies are counted once.
func (p *Policy) BudgetsUnder(stored []*Limits) []Budget {
	all, places, widened := slices.Clone(p.Budgets), map[budgetKey]int{}, map[budgetKey]bool{}
	for i := range all {
		places[all[i].key()] = i
		if p.calm != nil {
			widened[p.calm.budgets[i].key()] = true
		}
	}
	for _, l := range stored {
		for _, b := range l.Budgets {
			key, owner := b.key(), Owner{l, b.Name}
			switch i, known := places[key]; {
			case p.Owns(l) && widened[key]: // an emergency widens its own budgets, and no others
			case !known:
				b.Name, b.Owners = owner.String(), []Owner{owner}
				places[key], all = len(all), append(all, b)
			case all[i].Shared() && all[i].Owners[len(all[i].Owners)-1].Limits != l:
				all[i].Owners = append(slices.Clip(all[i].Owners), owner)
			}
		}
	}
	return all
}

// budgetKey is all of a Budget but its name and owners.
type budgetKey struct {
	selector, groupBy, load, order string
	facts, inherited               bool
	unavailable                    Amount
	domains                        int
	warm                           time.Duration
	starts, disruptions            Rate
	headroom                       float64
	query                          LoadQuery
}

func (b *Budget) key() budgetKey {
	return budgetKey{b.Select.String(), b.GroupBy, b.Load, b.Order, b.Select.UsesFacts(), b.Inherited, b.Unavailable, b.Domains, b.Warm, b.Starts, b.Disruptions, b.Headroom, b.LoadQuery}
}

// Owner is a stored policy that has a shared budget, with its name for it.
type Owner struct {
	*Limits
	Budget string
}

func (o Owner) String() string { return o.Budget + " of policy " + o.Policy }

// Shared reports whether Under has added the budget. It then counts all hosts that it selects, but
// stops only those that an owner selects.
func (b *Budget) Shared() bool { return len(b.Owners) > 0 }

// OwnerOf returns the first owner that selects a host, or nil.
func (b *Budget) OwnerOf(l fleet.Labels) *Owner {
	for i := range b.Owners {
		if b.Owners[i].Select.Matches(l) {
			return &b.Owners[i]
		}
	}
	return nil
}

// FreezeAt returns the freeze that is in effect at a time of the wall clock.
func (l *Limits) FreezeAt(wall time.Time) (Freeze, bool) {
	for _, f := range l.Freezes {
		if !wall.Before(f.From) && wall.Before(f.Until) {
			return f, true
		}
	}
	return Freeze{}, false
}

// Describe names one of the freezes with its policy.
func (l *Limits) Describe(f Freeze) string { return "freeze " + f.text + " of policy " + l.Policy }

// Selecting returns the limits that protect a host.
func Selecting(all []*Limits, host fleet.Labels) (out []*Limits) {
	for _, l := range all {
		if l.Select.Matches(host) {
			out = append(out, l)
		}
	}
	return out
}
