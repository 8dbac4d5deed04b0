package fleet

import (
	"fmt"
	"maps"
	"slices"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// share is a load such as 90%, which budgets read from a label and no selector needs to name.
var share = lazy.Regexp(`^[0-9]{1,3}(\.[0-9]{1,20})?%$`)

// Check rejects labels that no selector could name. Apply it to labels that are about to be
// bound, not to stored ones.
func (l Labels) Check() error {
	const rule = "use at most 63 letters, digits, dots, dashes and underscores, with a letter or digit at each end"
	for _, key := range slices.Sorted(maps.Keys(l)) {
		if !keyPattern().MatchString(key) {
			return fmt.Errorf("invalid label key %q: %s", key, rule)
		}
		if value := l[key]; !valuePattern().MatchString(value) && !share().MatchString(value) {
			return fmt.Errorf("invalid value %q for label %s: %s", value, key, rule)
		}
	}
	return nil
}
