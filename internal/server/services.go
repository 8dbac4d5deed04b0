package server

import (
	"context"
	"time"

	"github.com/afloat-project/afloat/internal/engine/history"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/catalog"
	"github.com/afloat-project/afloat/internal/server/reports"
	"github.com/afloat-project/afloat/internal/server/store"
)

// openServices opens what runs beside the event loop. It comes after all other loads, so that the
// history's first observation sees the catalog and the advisories.
func (o *owner) openServices(ctx context.Context) (err error) {
	s := o.server
	inLoop := func(ctx context.Context, do func(*inventory.Inventory)) error {
		return tell(ctx, s, func(o *owner) { do(o.view.Inventory) })
	}
	s.Updates = catalog.OpenUpdates(ctx, catalog.UpdatesConfig{Files: s.store, Clock: s.clock, Log: s.log, InLoop: inLoop, Audited: s.act}, o.view.Inventory)
	s.AdvisoryTimer = &catalog.AdvisoryTimer{Sources: s.cfg.Advisories, Every: s.cfg.AdvisoriesEvery, Service: s.Updates, Import: s.ImportAdvisories}
	s.exposure = &reports.Journal{Files: s.store, Now: s.clock.Now, Log: s.log, InLoop: inLoop, Tracking: o.state.Tracking}
	s.exposure.LastSeen = func(id fleet.HostID) (seen time.Time) {
		if h := o.hosts[id]; h != nil {
			seen = s.clock.Shown(h.seen)
		}
		return seen
	}
	s.exposure.Import(o.state.Tracked)
	s.Feeds, err = catalog.OpenFeeds(ctx, catalog.FeedsConfig{Server: s, Store: s.store, HTTP: s.cfg.FeedHTTP, Now: s.clock.Wall, Log: s.log, Audited: s.act}, o.view.Inventory)
	if err != nil {
		return err
	}
	if err := s.History.Load(ctx); err != nil { // patching does not depend on it
		s.log.Error("the history of hosts is unavailable; retrying", "err", err)
	}
	s.Reports = reports.Open(ctx, s.store, s.log, o.fleetAt(s.clock.Now()))
	s.Reports.Simulated = s.cfg.clock != nil
	return nil
}

func (o *owner) fleetAt(now time.Time) history.Fleet {
	return history.Fleet{State: o.state, Inventory: o.view.Inventory, Now: now}
}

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
