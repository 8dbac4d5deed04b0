package explain

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// PassedExclusions returns a warning for each stored policy that excludes a package which a one-time rollout
// would install on its hosts. A policy with a schedule is exempt, because excluded packages often get their own.
func PassedExclusions(s *state.State, v *inventory.Inventory, p *policy.Policy, now time.Time) (warnings []string) {
	if p.Target.Action != policy.Packages || p.Fix != nil || !p.Schedule.Once() {
		return nil
	}
	excluding := slices.DeleteFunc(storedPolicies(s, p.Name), func(n Neighbour) bool { return len(n.Packages.Exclude) == 0 })
	if len(excluding) == 0 {
		return nil
	}
	terms := eligible.NewTerms(s, v, eligible.Draft(s, v, p, now), now)
	for _, other := range excluding {
		var hosts hostSample
		names, seen := map[string]bool{}, map[*packages.Set]bool{}
		for h, task := range plannedTasks(v, p, terms) {
			set := task.Set()
			if set == nil || !other.Select.Matches(h.Labels) {
				continue
			}
			if _, known := seen[set]; !known {
				seen[set] = false
				for _, e := range set.Entries() {
					excluded := other.Packages.Excludes(e.Name) || other.Packages.Excludes(e.Release.Source())
					if excluded && !e.Dependency { // a set offers every other pending update as a dependency, and few are needed
						seen[set], names[e.Name] = true, true
					}
				}
			}
			if seen[set] {
				hosts.add(hostSample{1, []string{v.Name(h.ID)}})
			}
		}
		if hosts.n > 0 {
			warnings = append(warnings, fmt.Sprintf(`warning: %s: this rollout installs %s, which policy %s excludes, and runs without that policy's checks; "afloat host update" and "afloat fix" follow the stored policies`,
				humanize.List(hosts.names, namedHosts, hosts.n), humanize.List(slices.Sorted(maps.Keys(names)), 5, len(names)), other.Name))
		}
	}
	return warnings
}
