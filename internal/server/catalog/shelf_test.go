package catalog

import (
	"slices"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/server/store"
)

// TestWithdrawnListIsBounded: an order tells a host of what it could load, and
// of no more than fits into a message.
func TestWithdrawnListIsBounded(t *testing.T) {
	catalog := map[bundle.Digest]store.CatalogEntry{}
	for n := range 3000 {
		e := store.CatalogEntry{Digest: bundle.DigestOf([]byte{byte(n), byte(n >> 8)}), State: store.BundleWithdrawn,
			Withdrawn: time.Unix(int64(n), 0)}
		e.Manifest.Kernel.BuildID = []string{"aa", "bb"}[n%2]
		catalog[e.Digest] = e
	}
	lists := withdrawn(catalog)
	last := bundle.DigestOf([]byte{byte(2998 & 0xff), byte(2998 >> 8)})
	if len(lists["aa"]) != maxWithdrawn || !slices.Contains(lists["aa"], last) || slices.Contains(lists["bb"], last) {
		t.Errorf("%d and %d digests", len(lists["aa"]), len(lists["bb"]))
	}
}
