package eligible

import (
	"maps"
	"slices"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// maxDowngrades keeps hosts that invent releases from filling the record.
const maxDowngrades = 256

// Downgrades returns the releases of selected hosts that are newer than the kernel that a policy names,
// the most common first.
func Downgrades(v *inventory.Inventory, p *policy.Policy) []string {
	if p.Target.Action != policy.Kernel || p.Target.PerHost() || p.Target.Name == "" {
		return nil
	}
	hosts, known := map[string]int{}, comparisons{}
	for _, h := range v.ByID {
		if k := h.Report.Kernel; p.Select.Matches(h.Labels) && known.newer(k, p.Target.Name) {
			hosts[k.Release]++
		}
	}
	releases := slices.Sorted(maps.Keys(hosts))
	slices.SortStableFunc(releases, func(a, b string) int { return hosts[b] - hosts[a] })
	return releases[:min(len(releases), maxDowngrades)]
}

// outgrown reports whether an order would boot a host into an older kernel, and no operator has asked for that.
func (e *Terms) outgrown(act *state.Act, seen *inventory.HostStatus) bool {
	r := e.Rollout
	namesKernel := act != nil && act.Action == wire.ActionReboot && act.Name != ""
	if !namesKernel {
		return false
	}
	draft := e.s.Rollout(r.ID) == nil // its start will note the downgrades
	if draft || !e.kernels.newer(seen.Report.Kernel, act.Name) {
		return false
	}
	if !r.Remembered { // an earlier release started it, and noted no kernels
		return r.PastItsWaves() || seen.BootTime > r.Started.Unix()
	}
	return !slices.Contains(r.Downgrades, seen.Report.Kernel.Release)
}

// comparison is a running kernel and the name of another.
type comparison struct {
	runs kernel.ID
	name string
}

// comparisons caches kernel.ID.NewerThan, which is too slow to repeat for each host.
type comparisons map[comparison]bool

func (c comparisons) newer(runs kernel.ID, name string) bool {
	newer, known := c[comparison{runs, name}]
	if !known {
		if len(c) >= maxChoices {
			clear(c)
		}
		newer = runs.NewerThan(name)
		c[comparison{runs, name}] = newer
	}
	return newer
}
