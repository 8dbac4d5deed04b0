package hosthistory

import (
	"slices"

	"github.com/afloat-project/afloat/api"
)

// WithoutRetries returns an entry's items without the steps that a host undid and then repeated, as it
// does while it searches for a bad update. Each version appears once, with its undo if that was final.
func WithoutRetries(items []api.HistoryItem) (kept []api.HistoryItem) {
	for _, x := range items {
		undo := x
		undo.From, undo.To, undo.Undo = x.To, x.From, true
		if i := slices.Index(kept, undo); i >= 0 && slices.Contains(kept, x) {
			kept = slices.Delete(kept, i, i+1)
		} else {
			kept = append(kept, x)
		}
	}
	return kept
}
