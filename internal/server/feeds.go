package server

import (
	"context"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/server/catalog"
	"github.com/afloat-project/afloat/internal/server/store"
)

// SetFeeds tells the engine what the feeds list.
func (s *Server) SetFeeds(ctx context.Context, all map[string]inventory.Feed) error {
	return tell(ctx, s, func(o *owner) { o.view.SetFeeds(all); o.dirty = true })
}

// ReleaseBundles implements catalog.Server.
func (s *Server) ReleaseBundles(ctx context.Context, old []bundle.Digest) ([]bundle.Digest, error) {
	return ask(ctx, s, func(o *owner) ([]bundle.Digest, error) {
		unused := catalog.Unused(o.state, o.view.Inventory, old)
		for _, d := range unused {
			if o.catalog[d].State == store.BundlePresent && o.catalog[d].FromFeed() {
				o.list(store.CatalogEntry{Digest: d, State: store.BundlePruned})
			}
		}
		return unused, nil
	})
}
