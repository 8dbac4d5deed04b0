package preview

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/scope"
	"github.com/afloat-project/afloat/internal/server/view"
)

// selectorWarnings describes the terms of a request's selector that are probably mistyped. It compares
// them only with the hosts that the caller may read, and skips the terms of the caller's own limit.
func selectorWarnings(ctx context.Context, f view.Fleet, sel fleet.Selector) []string {
	sc := scope.Of(ctx)
	limit, _ := fleet.ParseSelector(sc.String()) // it was a selector
	var typed []string
	for _, t := range sel.Terms() {
		if !slices.ContainsFunc(limit.Terms(), func(own fleet.Term) bool { return own.String() == t.String() }) {
			typed = append(typed, t.String())
		}
	}
	sel, _ = fleet.ParseSelector(strings.Join(typed, ",")) // each term comes from a valid selector
	warnings := fleet.Warnings([]fleet.Selector{sel}, func(yield func(fleet.Labels) bool) {
		for labels := range index.Labelled(f.State, f.Inventory) {
			if sc.Has(labels) && !yield(labels) {
				return
			}
		}
	})
	for i, text := range warnings {
		warnings[i] = strings.TrimPrefix(text, "warning: ")
	}
	return warnings
}

// longWithin is the time beyond which a deadline is probably mistyped: even a monthly schedule is faster.
const longWithin = 31 * 24 * time.Hour

// maxWithin is the longest duration that a policy can hold. A longer one allows no slower pace.
const maxWithin = 10 * 365 * 24 * time.Hour

func withinWarnings(within time.Duration) []string {
	if within <= longWithin {
		return nil
	}
	return []string{fmt.Sprintf("--within %s is more than a month, so it does not hurry the fix; check the unit", humanize.Duration(within))}
}
