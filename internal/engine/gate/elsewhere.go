package gate

import (
	"slices"

	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Elsewhere is what other rollouts that stand have shown of a live patch.
type Elsewhere struct {
	// Proven: other hosts have come through their waves with it, and run it.
	Proven bool
	// Exposed, HoursWithin and Crashed are as in Facts.
	Exposed     int
	HoursWithin float64
	Crashed     []fleet.HostID
}

// capped is the word of the hard cap on a rollout by itself, and together with the
// others of the same live patch: the second host that crashes may be one of theirs.
func capped(g policy.Gate, f Facts) *Finding {
	allowance := AllowanceOf(g)
	own := hardCap(g, f, atCount(allowance.Cap, len(f.Crashed), 1))
	if len(f.Crashed) == 0 || len(f.Elsewhere.Crashed) == 0 || own != nil && own.Level == LevelRevert {
		return own
	}
	f = f.everywhere()
	if all := hardCap(g, f, atCount(allowance.SharedCap, len(f.Crashed), RevertHosts)); all != nil && all.Level == LevelRevert {
		return all
	}
	return own
}

// everywhere are the facts of the cap over all rollouts of the live patch.
func (f Facts) everywhere() Facts {
	f.Exposed += f.Elsewhere.Exposed
	f.HoursWithin += f.Elsewhere.HoursWithin
	f.Crashed = slices.Clone(f.Crashed)
	for _, id := range f.Elsewhere.Crashed {
		if !slices.Contains(f.Crashed, id) {
			f.Crashed = append(f.Crashed, id)
		}
	}
	return f
}
