package attack

import (
	"crypto/ed25519"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/feed"
	"github.com/afloat-project/afloat/internal/server/catalog/feedtest"
)

// TestFailoverKeepsFeeds replays an old index to the next leader.
func TestFailoverKeepsFeeds(t *testing.T) {
	leads, follows := longCluster(t).leader()
	dir, key := t.TempDir(), ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	_, public, err := bundle.EncodeKeys(key)
	check(t, err)
	check(t, os.WriteFile(filepath.Join(dir, "key.pub"), public, 0o644))
	fix, err := bundle.Seal(key, bundle.Manifest{Kind: bundle.KindLive, Name: "fix", Module: "fix", Kernel: agenttest.DefaultID()}, nil)
	check(t, err)
	check(t, feedtest.Write(dir, key, feed.Index{Counter: 2}, fix))
	follows.once("following feed main: ok", "feed", "add", dir, "--name", "main", "--key", filepath.Join(dir, "key.pub"))
	var before, after api.Feed
	check(t, leads.Get(api.PathFeeds+"/main", nil, &before))

	leads.Kill()
	check(t, feedtest.Write(dir, key, feed.Index{Counter: 1}))
	follows.takesOver()
	polltest.Until(follows.t, "the refusal", func() bool {
		return follows.Post(api.PathFeeds+"/main/refresh", api.ActionRequest{}, &after) == nil && after.Code == "feed-rolled-back"
	})
	if len(after.Bundles) != 1 || !slices.Equal(after.Bundles, before.Bundles) {
		t.Errorf("got %+v, want %+v", after.Bundles, before.Bundles)
	}
}
