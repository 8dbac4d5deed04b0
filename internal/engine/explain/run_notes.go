package explain

import (
	"fmt"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// RunNotes returns what may make a policy's run, which is expected at a time of the wall clock, differ from its forecast.
func RunNotes(s *state.State, v *inventory.Inventory, p *policy.Policy, at, now time.Time) (notes []string) {
	stored, wall := s.Standing[p.Name], v.Wall(now)
	switch {
	case stored == nil:
	case stored.Suspended != "":
		notes = append(notes, "the policy is suspended, and runs only if it is resumed")
	case p.Schedule.Once() && !stored.Requested:
		notes = append(notes, "the policy has no schedule, so this is what it would do if it ran now")
	}
	if due := command.NextDue(s, p, wall); at.After(due) && due.After(wall) {
		notes = append(notes, "the policy is due at "+humanize.Time(due.UTC())+", but waits for packages.minAge, a proof, a freeze or its previous rollout")
	}
	for _, r := range s.Active() {
		if !r.PastItsWaves() && r.Policy.Target.Action == p.Target.Action && shareHosts(v, p, r.Policy) {
			notes = append(notes, fmt.Sprintf("rollout %s is %s on some of these hosts, and may change them first", r.ID, RecordedState(r)))
		}
	}
	for _, n := range Neighbours(s, v, p, true) {
		if n.Runs && n.Target.Action == p.Target.Action && !command.NextDue(s, n.Policy, wall).After(at) {
			notes = append(notes, fmt.Sprintf("policy %s runs on %s of this policy by then, and may change them first", n.Name, fleet.Count(n.Hosts)))
		}
	}
	return notes
}

func shareHosts(v *inventory.Inventory, a, b *policy.Policy) bool {
	for _, h := range v.ByID {
		if a.Select.Matches(h.Labels) && b.Select.Matches(h.Labels) {
			return true
		}
	}
	return false
}
