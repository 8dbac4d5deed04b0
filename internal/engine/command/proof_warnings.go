package command

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
)

// proofWarnings returns the ProofGaps of a policy, and those of the stored policies that follow it.
func proofWarnings(s *state.State, v *inventory.Inventory, p *policy.Policy, now time.Time) []string {
	warnings := ProofGaps(s, v, p, now)
	for _, other := range s.RecurringPolicies() {
		if other.Packages.From == p.Name && other.Name != p.Name {
			warnings = append(warnings, gapsBetween(s, v, other, p, now)...)
		}
	}
	return warnings
}

// ProofGaps warns of what a policy needs, and the stored policy of its packages.from cannot prove.
func ProofGaps(s *state.State, v *inventory.Inventory, p *policy.Policy, now time.Time) []string {
	stored := s.Standing[p.Packages.From]
	if stored == nil {
		return nil
	}
	from, err := policy.ReadStored(stored.Text)
	if err != nil { // the scheduler reports that
		return nil
	}
	return gapsBetween(s, v, p, from, now)
}

func gapsBetween(s *state.State, v *inventory.Inventory, p, from *policy.Policy, now time.Time) (warnings []string) {
	if p.Target.Action != policy.Packages || from.Target.Action != policy.Packages { // StoredWarnings covers that
		return nil
	}
	gaps := eligible.Unprovable(s, v, p, from, now)
	for _, why := range slices.Sorted(maps.Keys(gaps)) {
		sources := slices.Sorted(slices.Values(gaps[why]))
		warnings = append(warnings, fmt.Sprintf("warning: %s cannot prove %s for %s: %s", from.Name, cmp.Or(humanize.List(sources, 5, len(sources)), "all updates"), p.Name, why))
	}
	return warnings
}
