package compat

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/feed"
	"github.com/afloat-project/afloat/internal/server/catalog"
	"github.com/afloat-project/afloat/internal/server/catalog/feedtest"
)

func TestFeedIndex(t *testing.T) {
	file := fixture(t, "feed-1/index")
	x, err := feed.Open(file, []ed25519.PublicKey{publicKey})
	check(t, err)
	b := x.Bundles[0]
	got := fmt.Sprintln(x.Counter, x.Started.Unix(), x.Expires.Sub(x.Created), b.Name, b.Kernel.BuildID, b.Created.Unix())
	if want := "1 1795251600 72h0m0s name buildid 1795251600\n"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	check(t, b.Check([]byte("bundle")))
	check(t, x.Withdrawals[0].Check([]byte("withdrawals")))
	check(t, x.CVEs.Check([]byte("cves")))

	_, err = feed.Decode(bytes.Replace(file, []byte("afloat-feed/1"), []byte("afloat-feed/9"), 1))
	if err == nil || !strings.Contains(err.Error(), "newer release") {
		t.Errorf("version 9: got %v, want an error that names a newer release", err)
	}
}

// storedFeed is a store with one record.
type storedFeed struct {
	catalog.Store
	record []byte
}

func (s storedFeed) Feeds(context.Context) ([]json.RawMessage, error) {
	return []json.RawMessage{s.record}, nil
}

func TestFollowedFeed(t *testing.T) {
	record, then := fixture(t, "followed-feed-1/record.json"), time.Unix(1795251600, 0)
	open := func(record []byte) (*catalog.FeedService, error) {
		return catalog.OpenFeeds(t.Context(), catalog.FeedsConfig{Store: storedFeed{record: record}, Now: func() time.Time { return then },
			Audited: func(_ context.Context, _ audit.Actor, _, _ string, action func() (string, error)) error {
				_, err := action()
				return err
			}}, inventory.NewInventory())
	}
	s, err := open(record)
	check(t, err)
	f := s.List()[0]
	if got, want := fmt.Sprintln(f.Name, f.Source, f.Code, f.Counter, f.Expires.Sub(f.Published), f.Bundles[0].FirstSeen.Equal(then)),
		"name /nonexistent feed-truncated 7 72h0m0s true\n"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}

	// The rotated key and the highest counter still count.
	dir, rotated := t.TempDir(), ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	_, public, err := bundle.EncodeKeys(rotated)
	check(t, err)
	check(t, feedtest.Write(dir, rotated, feed.Index{Started: then, Counter: 7, Created: then}))
	_, err = s.Add(t.Context(), audit.ServerActor(), api.AddFeedRequest{Name: f.Name, Source: dir, Key: string(public)})
	if err == nil || !strings.Contains(err.Error(), "8 was already seen") {
		t.Errorf("an older index: %v", err)
	}

	if _, err := open(bytes.Replace(record, []byte(`"version":1`), []byte(`"version":9`), 1)); err == nil || !strings.Contains(err.Error(), "newer release") {
		t.Errorf("version 9: got %v, want an error that names a newer release", err)
	}
}
