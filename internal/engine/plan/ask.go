package plan

import (
	"iter"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Ask is all of a budget that it takes to count hosts in it.
type Ask struct {
	Select  string `json:"select,omitempty"`
	Facts   bool   `json:"facts,omitempty"` // Select is that of a policy, and matches hosts' facts
	GroupBy string `json:"group_by,omitempty"`
	Load    string `json:"load,omitempty"`
	// Order is the label that says who goes first, on the way to Target.
	Order  string `json:"order,omitempty"`
	Target string `json:"target,omitempty"`
	// Silent is from when a host that says nothing is out. The others are the budget's times.
	Silent      time.Duration `json:"silent_ns,omitempty"`
	Warm        time.Duration `json:"warm_ns,omitempty"`
	Starts      time.Duration `json:"starts_ns,omitempty"`
	Disruptions time.Duration `json:"disruptions_ns,omitempty"`
}

// Budget says which hosts are asked for, and in which groups.
func (a Ask) Budget() (*policy.Budget, error) {
	hosts, err := fleet.ParseSelector(a.Select)
	if !a.Facts {
		hosts = hosts.LabelsOnly()
	}
	return &policy.Budget{Select: hosts, GroupBy: a.GroupBy, Load: a.Load, Order: a.Order}, err
}

// whole stands for the bounds of a policy on all its hosts, among the places of its budgets.
const whole = -1

// Asks are what the shard must know of others to keep a policy, by the place of the budget.
func (n Name) Asks(p *policy.Policy) iter.Seq2[int32, Ask] {
	return func(yield func(int32, Ask) bool) {
		for i := range p.Budgets {
			if b := &p.Budgets[i]; !n.holds(b) && !yield(int32(i), askFor(p, b)) {
				return
			}
		}
		if all := (&policy.Budget{Select: p.Select, Starts: p.Rate}); (!p.Down.Zero() || !p.Rate.Zero()) && !n.holds(all) {
			yield(whole, askFor(p, all))
		}
	}
}

func askFor(p *policy.Policy, b *policy.Budget) Ask {
	a := Ask{Select: b.Select.String(), Facts: b.Select.UsesFacts(), GroupBy: b.GroupBy, Load: b.Load, Order: b.Order,
		Silent: p.Timeouts.Silent, Warm: b.Warm, Starts: b.Starts.Per, Disruptions: b.Disruptions.Per}
	if b.Order != "" {
		a.Target = p.Target.String()
	}
	return a
}

// holds says that no host of another shard can count against one of this in the budget.
func (n Name) holds(b *policy.Budget) bool {
	return b.GroupBy == n.Label() && b.Domains == 0 || slices.ContainsFunc(b.Select.Terms(), func(t fleet.Term) bool {
		return t.Key == n.Label() && t.Op == fleet.OpIn && len(t.Values) == 1
	})
}
