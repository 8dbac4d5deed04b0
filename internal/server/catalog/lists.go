package catalog

import (
	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/model/advisory"
)

// CountLists returns the number and severity of the updates in each list.
func CountLists(lists []inventory.DatedList, advisories *advisory.Data) []api.PendingHost {
	s := Snapshot{lists: lists, advisories: advisories}
	counts := make([]api.PendingHost, len(lists))
	for i, l := range s.lookUpAll(api.UpdateQuery{}).lists {
		counts[i] = l.counts
	}
	return counts
}

// PackagesOf returns the updates in one list, the most severe first.
func PackagesOf(list inventory.DatedList, advisories *advisory.Data) []api.PendingPackage {
	s := Snapshot{lists: []inventory.DatedList{list}, advisories: advisories}
	return s.lookUpAll(api.UpdateQuery{}).byPackage()
}
