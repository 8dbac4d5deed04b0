package plan

import (
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Goals computes the sizes of a policy's waves without the cost of planning each host.
type Goals struct{ p *Planner }

// NewGoals returns the goals of a rollout without hosts.
func NewGoals(p *policy.Policy) Goals { return Goals{New(p)} }

// Add counts a host that is fit or taken.
func (g Goals) Add(l fleet.Labels) { g.p.fit[g.p.slot(g.p.selectorWave(l))]++ }

// Sizes returns Planner.Goal for each wave.
func (g Goals) Sizes() []int {
	sizes := make([]int, len(g.p.policy.Waves))
	for w := range sizes {
		sizes[w] = g.p.Goal(w)
	}
	return sizes
}
