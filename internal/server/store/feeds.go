package store

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

// BundlePruned is the state of a bundle that has left the catalog. Its entry keeps only the digest,
// because the registry's second copy would restore a deleted key.
const BundlePruned BundleState = ""

// maxEntry is the largest catalog entry that fits a NATS message together with its headers.
const maxEntry = 1<<20 - 4096

// KeepFeed replaces the record of a followed feed.
func (s *Store) KeepFeed(ctx context.Context, name string, record json.RawMessage) error {
	return change(ctx, s.feeds, name, func(json.RawMessage, bool) (json.RawMessage, error) { return record, nil })
}

// Feeds returns the records of KeepFeed.
func (s *Store) Feeds(ctx context.Context) ([]json.RawMessage, error) {
	return list[json.RawMessage](ctx, s.feeds)
}

// FeedActor is the author of what the server adds from a feed.
func FeedActor(name string) audit.Actor {
	return audit.Actor{Kind: audit.ActorServer, Name: "feed " + name}
}

// FromFeed reports whether a feed added the bundle.
func (e CatalogEntry) FromFeed() bool { return strings.HasPrefix(e.By, FeedActor("").String()) }

// Compact returns a feed's entry without the text of its diffs and its ledger, which every
// cumulative patch repeats. The bundle's file still has them.
func (e CatalogEntry) Compact() CatalogEntry {
	if e.FromFeed() {
		return e.withoutDetails()
	}
	return e
}

// storable is Compact, and also omits the details of any other entry that would not fit.
func (e CatalogEntry) storable() CatalogEntry {
	e = e.Compact()
	if data, _ := json.Marshal(e); len(data) > maxEntry { // the write reports an encoding error
		return e.withoutDetails()
	}
	return e
}

func (e CatalogEntry) withoutDetails() CatalogEntry {
	m := e.Manifest.WithoutDetails()
	if m.MinProtocol() != e.Manifest.MinProtocol() { // the ledger is what older agents cannot read
		m.Evidence.Ledger = e.Manifest.Evidence.Ledger
	}
	e.Manifest = m
	return e
}

// PruneBundle removes a bundle and its file, so that it could be added again. It does nothing to a
// bundle that is withdrawn or that an operator added.
func (s *Store) PruneBundle(ctx context.Context, d bundle.Digest) error {
	err := update(ctx, s.catalog, d.Hex(), func(e CatalogEntry) (CatalogEntry, error) {
		if e.State == BundleWithdrawn || e.State == BundlePresent && !e.FromFeed() {
			return e, ErrConflict
		}
		return CatalogEntry{Digest: d, State: BundlePruned}, nil
	})
	if errors.Is(err, ErrConflict) || errors.Is(err, ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	if s.files != nil {
		if err := s.files.Delete(ctx, d.Hex()); err != nil && !errors.Is(err, jetstream.ErrObjectNotFound) {
			return fmt.Errorf("remove bundle %s from the cluster: %w", d.Short(), err)
		}
	}
	if err := s.bundles.Remove(d.Hex()); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
