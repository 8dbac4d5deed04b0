package explain

import (
	"iter"

	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
)

// plannedTasks yields the hosts that would get an order under a policy, each with its task.
// An offline host is judged by its last report.
func plannedTasks(v *inventory.Inventory, p *policy.Policy, terms *eligible.Terms) iter.Seq2[*inventory.HostStatus, *eligible.Task] {
	return func(yield func(*inventory.HostStatus, *eligible.Task) bool) {
		for _, id := range v.Hosts() {
			h := v.Host(id)
			if !p.Select.Matches(h.Labels) {
				continue
			}
			task, b := terms.Offer(h, h.Heard)
			if task == nil || b != nil && b.Kind == eligible.KindHas {
				continue
			}
			if !yield(h, task) {
				return
			}
		}
	}
}
