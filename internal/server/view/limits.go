package view

import (
	"fmt"
	"maps"
	"slices"

	"github.com/afloat-project/afloat/internal/engine/policy"
)

// SharedLimits reads api.PolicyCheck.LimitedBy.
func SharedLimits(texts map[string]string) (all []*policy.Limits, err error) {
	for _, name := range slices.Sorted(maps.Keys(texts)) {
		p, err := policy.ReadStored(texts[name])
		if err != nil {
			return nil, fmt.Errorf("read the limits of stored policy %s: %w", name, err)
		}
		if l := p.Limits(); l != nil {
			all = append(all, l)
		}
	}
	return all, nil
}
