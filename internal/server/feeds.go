package server

import (
	"context"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/server/catalog"
	"github.com/afloat-project/afloat/internal/server/store"
)

func (o *owner) loadFeeds(ctx context.Context) (err error) {
	s := o.server
	s.Feeds, err = catalog.OpenFeeds(ctx, catalog.FeedsConfig{Server: feedHost{s}, Store: s.store, HTTP: s.cfg.FeedHTTP, Now: s.clock.Wall, Log: s.log, Audited: s.act}, o.view.Inventory)
	return err
}

// feedHost implements feeds.Server.
type feedHost struct{ *Server }

func (s feedHost) SetFeeds(ctx context.Context, all map[string]inventory.Feed) error {
	return tell(ctx, s.Server, func(o *owner) { o.view.SetFeeds(all); o.dirty = true })
}

func (s feedHost) Release(ctx context.Context, old []bundle.Digest) ([]bundle.Digest, error) {
	return ask(ctx, s.Server, func(o *owner) ([]bundle.Digest, error) {
		unused := catalog.Unused(o.state, o.view.Inventory, old)
		for _, d := range unused {
			if o.catalog[d].State == store.BundlePresent && o.catalog[d].FromFeed() {
				o.list(store.CatalogEntry{Digest: d, State: store.BundlePruned})
			}
		}
		return unused, nil
	})
}
