package catalog

import (
	"maps"
	"slices"

	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/store"
)

// Shelf is the catalog as the event loop reads it for orders and for other shards.
type Shelf struct {
	entries map[bundle.Digest]store.CatalogEntry
	lists   Set
	// withdrawn are bundles by the build ID of their kernel. It is nil until it is needed.
	withdrawn map[string][]bundle.Digest
}

// Offered returns the withdrawal lists that an agent of a protocol can read.
func (s *Shelf) Offered(protocol int) []bundle.Digest { return s.lists.Offered(protocol) }

// maxWithdrawn bounds what one order lists: a message has its limits. A kernel
// that had more withdrawn is told of the latest; the publisher's own list has all.
const maxWithdrawn = 64

// WithdrawnFor lists the withdrawn bundles that a host with this kernel could load.
func (s *Shelf) WithdrawnFor(build string) []bundle.Digest {
	if s.withdrawn == nil {
		s.withdrawn = withdrawn(s.entries)
	}
	return s.withdrawn[build]
}

// withdrawn sorts what was withdrawn by the build id of its kernel.
func withdrawn(catalog map[bundle.Digest]store.CatalogEntry) map[string][]bundle.Digest {
	out := map[string][]bundle.Digest{}
	entries := slices.SortedFunc(maps.Values(catalog), func(a, b store.CatalogEntry) int { return b.Withdrawn.Compare(a.Withdrawn) })
	for _, e := range entries {
		if build := e.Manifest.Kernel.BuildID; e.State == store.BundleWithdrawn && len(out[build]) < maxWithdrawn {
			out[build] = append(out[build], e.Digest)
		}
	}
	for _, list := range out {
		slices.Sort(list)
	}
	return out
}

// Withdrawals are the bundles that were withdrawn last, with the reasons.
func (s *Shelf) Withdrawals() map[bundle.Digest]string {
	out := map[bundle.Digest]string{}
	for _, e := range slices.SortedFunc(maps.Values(s.entries), func(a, b store.CatalogEntry) int { return b.Withdrawn.Compare(a.Withdrawn) }) {
		if e.State == store.BundleWithdrawn && len(out) < plan.MaxBundles {
			out[e.Digest] = wire.Line(e.Reason, plan.MaxReason)
		}
	}
	return out
}
