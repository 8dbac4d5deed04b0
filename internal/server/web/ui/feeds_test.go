package ui

import (
	"bytes"
	"crypto/ed25519"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/feed"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/server/catalog/feedtest"
	"github.com/afloat-project/afloat/internal/server/web/httpapi"
)

func TestBundlesPageListsFeeds(t *testing.T) {
	g, key := newRolloutRig(t), ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	viewer := g.signIn(httpapi.Viewer, "")
	if strings.Contains(viewer.get("/bundles"), `aria-label="Feeds"`) {
		t.Error("the page has a table of no feeds")
	}
	g.pages.noteBundles(t.Context())
	if strings.Contains(viewer.get("/hosts"), `href="/bundles"`) {
		t.Error("the menu has an empty page")
	}
	_, public, err := bundle.EncodeKeys(key)
	g.check(err)
	dir, failing := t.TempDir(), feed.Contents{Failing: []feed.Failure{{What: "6.1.0", Since: time.Now().AddDate(0, 0, -2), Error: "<blink>"}}}
	g.check(feedtest.Write(dir, key, feed.Index{Counter: 1, Contents: failing}))
	for name, source := range map[string]string{"debian": dir, "empty": t.TempDir()} {
		_, err := g.pages.server.Feeds.Add(t.Context(), audit.ServerActor(), api.AddFeedRequest{Name: name, Source: source, Key: string(public)})
		g.check(err)
	}
	g.pages.noteBundles(t.Context())
	viewer.get("/hosts", `href="/bundles"`)
	viewer.get("/bundles", `aria-label="Feeds"`, "debian", "Failing", "has failed on 6.1.0", "<blink>", "empty", "Waiting", "does not exist")
}

func TestCVEWaitsOnlyForARolloutThatFixesIt(t *testing.T) {
	k, key := kernel.ID{Release: "6.1.0-55-amd64", Version: "#1 Debian 6.1.192-1", BuildID: "aa"}, ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	data := &cve.Data{Date: time.Now(), Records: []cve.Record{{ID: "CVE-2026-1001", Files: []string{"a.c"}, Spans: []cve.Span{"4.1:6.1.193:"}}}}
	data.AddKernel(&cve.Kernel{ID: k, Files: map[string][]string{"a.c": {cve.Vmlinux}}})
	var file bytes.Buffer
	for target, want := range map[string]string{"with": "Wait for r1", "without": "Stuck behind r1"} {
		g := newRolloutRig(t, "web-1")
		file.Reset()
		g.check(data.Write(&file))
		g.check(g.pages.server.LearnCVEs(t.Context(), audit.ServerActor(), data, file.Bytes()))
		g.reports[0].Kernel = k
		g.settle()
		for name, cves := range map[string][]string{"with": {"CVE-2026-1001"}, "without": nil} {
			sealed, err := bundle.Seal(key, bundle.Manifest{Kind: bundle.KindLive, Name: name, Module: name, Kernel: k, CVEs: cves}, nil)
			g.check(err)
			_, err = g.pages.server.AddBundle(t.Context(), audit.ServerActor(), sealed)
			g.check(err)
		}
		_, err := g.pages.server.Command(t.Context(), audit.ServerActor(), state.Command{Verb: state.Start, Policy: "name: p\ntarget: {live: " + target + "}\n"})
		g.check(err)
		g.signIn(httpapi.Operator, "").get("/cves", want)
	}
}
