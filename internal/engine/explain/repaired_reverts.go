package explain

import (
	"slices"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// RepairedReverts says for each reverted package rollout whether all its hosts have since got its
// versions or newer ones.
type RepairedReverts map[string]bool

// Add examines some more hosts. One without a list of updates may still lack anything.
func (repaired RepairedReverts) Add(s *state.State, v *inventory.Inventory, hosts []fleet.HostID) {
	for _, r := range s.Rollouts() {
		soFar, begun := repaired[r.ID]
		if r.Phase != rollout.PhaseReverted || len(r.Sets) == 0 || begun && !soFar {
			continue
		}
		versions := map[string][]string{} // by package
		for _, set := range r.Sets {
			for _, p := range set.Packages {
				versions[p.Name] = append(versions[p.Name], p.Version)
			}
		}
		examined := map[string]bool{} // hosts share their lists
		repaired[r.ID] = !slices.ContainsFunc(hosts, func(id fleet.HostID) bool {
			h := v.Host(id)
			if h == nil || examined[h.Report.Updates.Digest] || !r.Policy.Select.Matches(h.Labels) {
				return false
			}
			examined[h.Report.Updates.Digest] = true
			list := v.Updates.List(h.Report.Updates.Digest)
			return list == nil || lacksAny(list, versions)
		})
	}
}

func lacksAny(list *packages.List, versions map[string][]string) bool {
	return slices.ContainsFunc(list.Updates, func(u packages.Update) bool {
		return slices.ContainsFunc(versions[u.Name], func(version string) bool { return list.Format.Compare(u.Installed, version) < 0 })
	})
}
