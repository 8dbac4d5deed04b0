package mend

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/afloat-project/afloat/internal/model/cve"
)

// keepMostUrgent refuses the fixes beyond Options.Limit. Backports and named CVEs go first, because an operator has
// asked for each. Within a severity, a fix that hosts have stays, so that patches do not take turns.
func (o Options) keepMostUrgent(fixes []Fix) {
	var live []*Fix
	for i := range fixes {
		if fixes[i].Why == "" {
			live = append(live, &fixes[i])
		}
	}
	if o.Limit == 0 || len(live) <= o.Limit {
		return
	}
	first := func(yes bool) int {
		if yes {
			return 0
		}
		return 1
	}
	asked := func(f *Fix) bool { return o.Named[f.ID] || o.Adapted[f.ID].Name != "" }
	slices.SortStableFunc(live, func(a, b *Fix) int {
		x, y := a.wanted.Record, b.wanted.Record
		return cmp.Or(
			first(asked(a))-first(asked(b)),
			y.Rank()-x.Rank(),
			first(slices.Contains(o.Published, string(a.ID)))-first(slices.Contains(o.Published, string(b.ID))),
			cmp.Compare(score(y), score(x)),
		)
	})
	for _, f := range live[o.Limit:] {
		f.Why = fmt.Sprintf("the patch is full: it has %d fixes that are at least as urgent", o.Limit)
	}
}

// score returns 0 for a record without one.
func score(r cve.Record) float64 {
	value, _ := cve.Score(r.Vector)
	return value
}
