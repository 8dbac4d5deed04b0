package command

import (
	"fmt"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
)

// alone says why a start needs a second person, "" if it does not: it concerns more hosts
// than one may change alone. The same person's other rollouts of the same target count, so
// that nobody gets there in small steps.
func alone(s *state.State, v *inventory.Inventory, c state.Command) string {
	if c.Alone.Zero() {
		return ""
	}
	selects := append(s.SelectsBy(c.Person, c.Parsed.Target, false), c.Parsed.Select)
	hosts := v.SelectingAny(selects)
	if most := c.Alone.Of(len(v.ByID)); hosts > most {
		concerns := "the rollout covers "
		if len(selects) > 1 {
			concerns = "this operator's rollouts of the change cover "
		}
		why := fmt.Sprintf(concerns+"%s (limit for one operator: %s), so it needs approval: a second operator, not %s, must resume it",
			humanize.Count(hosts, "host"), amount(c.Alone, most), c.By)
		if c.Revision != "" {
			why += "; that also approves the policy's later rollouts, until its text changes"
		}
		return why
	}
	return ""
}

func amount(a policy.Amount, hosts int) string {
	if a.Share > 0 {
		return fmt.Sprintf("%d, which is %s of the fleet", hosts, a)
	}
	return fmt.Sprint(hosts)
}
