package command

import (
	"fmt"
	"maps"
	"slices"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// namesShown limits the hosts that one warning names.
const namesShown = 10

// orderedGroup is one group of a budget that has an order.
type orderedGroup struct {
	names []string
	// A host whose role is unknown counts as active. withoutRole warns of it.
	active, selected bool
}

func orderedGroups(v *inventory.Inventory, p *policy.Policy, b *policy.Budget) map[string]orderedGroup {
	groups := map[string]orderedGroup{}
	for _, id := range v.Hosts() {
		labels := v.Host(id).Labels
		member, counts := plan.MemberOf(b, labels, false)
		if !counts || !b.Select.Matches(labels) {
			continue
		}
		g := groups[member.Group]
		groups[member.Group] = orderedGroup{append(g.names, v.Name(id)), g.active || member.Later, g.selected || p.Select.Matches(labels)}
	}
	return groups
}

// withoutActive warns of the groups in which no host is active, so that the budget cannot take the active host last.
func withoutActive(v *inventory.Inventory, p *policy.Policy) (warnings []string) {
	for i := range p.Budgets {
		b := &p.Budgets[i]
		if b.Order == "" {
			continue
		}
		var names []string
		anyActive := false
		for _, g := range orderedGroups(v, p, b) {
			anyActive = anyActive || g.active
			if g.selected && !g.active {
				names = append(names, g.names...)
			}
		}
		byLabel := b.Order != fleet.RoleFact
		if names == nil || byLabel && !anyActive { // withoutRole warns of a label that no host has
			continue
		}
		advice := "check the service, and its hook in /etc/afloat/active.d"
		if byLabel {
			advice = fmt.Sprintf("set the label %s=%s on the active host", b.Order, fleet.RoleActive)
		}
		slices.Sort(names)
		warnings = append(warnings, fmt.Sprintf("warning: budget %s takes %s in any order, because their group has no active host; %s",
			b.Name, humanize.List(names, namesShown, len(names)), advice))
	}
	return warnings
}

// checksAfterDrain warns of the checks that need something which a drain hook stops.
func checksAfterDrain(v *inventory.Inventory, p *policy.Policy) (warnings []string) {
	if len(p.Checks) == 0 || !p.MayDrain() {
		return nil
	}
	hosts := map[string][]string{} // by conflict
	for _, id := range v.Hosts() {
		h := v.Host(id)
		for _, stop := range h.Report.DrainStops {
			i := slices.IndexFunc(p.Checks, stop.Breaks)
			if i >= 0 && p.Select.Matches(h.Labels) {
				conflict := fmt.Sprintf("the hook drain.d/%s stops what the check %q needs", stop.Hook, p.Checks[i])
				hosts[conflict] = append(hosts[conflict], v.Name(id))
			}
		}
	}
	conflicts := slices.Sorted(maps.Keys(hosts))
	for _, conflict := range conflicts[:min(len(conflicts), namesShown)] {
		names := slices.Sorted(slices.Values(hosts[conflict]))
		warnings = append(warnings, fmt.Sprintf("warning: %s, so %s would be drained and then skipped unchanged; remove the check, let the hook start the service again, or stop it with rotation.units",
			conflict, humanize.List(names, namesShown, len(names))))
	}
	return warnings
}
