package index

import (
	"slices"

	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Span returns the range of Index.Hosts from the first to the last of some sorted IDs. A query that
// takes several turns keeps IDs, because positions shift when hosts join or are revoked.
func (t *Moment) Span(part []fleet.HostID) (from, to int32) {
	if len(part) == 0 {
		return 0, 0
	}
	all := t.Inventory.Hosts()
	first, _ := slices.BinarySearch(all, part[0])
	end, enrolled := slices.BinarySearch(all, part[len(part)-1])
	if enrolled {
		end++
	}
	return int32(first), int32(end)
}
