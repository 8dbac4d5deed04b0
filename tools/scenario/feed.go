package main

import (
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/feed"
	"github.com/afloat-project/afloat/internal/server/catalog/feedtest"
)

const (
	feedName = "kernel"
	// An index is renewed long before it expires.
	feedValidity, feedRenewal = 4 * week, 2 * week
)

// publisher keeps a feed of live patches in a directory.
type publisher struct {
	dir     string
	key     ed25519.PrivateKey
	bundles [][]byte
	counter uint64
	written time.Time
	failing []feed.Failure
}

func (p *publisher) write(now time.Time) error {
	p.counter++
	p.written = now
	return feedtest.Write(p.dir, p.key, feed.Index{Started: start, Counter: p.counter, Contents: feed.Contents{Failing: p.failing}, Created: now, Expires: now.Add(feedValidity)}, p.bundles...)
}

// addFeed makes the server follow an empty feed.
func (r *runner) addFeed(ctx context.Context, _ line) error {
	if r.feed != nil {
		return errors.New("the script already has a feed")
	}
	public, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		return err
	}
	der, err := x509.MarshalPKIXPublicKey(public)
	if err != nil {
		return err
	}
	r.feed = &publisher{dir: filepath.Join(r.dir, "publisher"), key: key}
	if err := r.feed.write(r.now()); err != nil {
		return err
	}
	request := api.AddFeedRequest{Name: feedName, Source: r.feed.dir, Key: string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))}
	return r.upload(ctx, func() error {
		if _, err := r.server.client.AddFeed(ctx, request); err != nil {
			return err
		}
		return r.awaitFeed(ctx)
	})
}

// feedPatch names the live patch for so many of the first CVEs.
func feedPatch(cves int) string { return fmt.Sprint("fixes-", cves) }

// publishFeedCVE publishes a CVE, and a live patch for it in the feed.
func (r *runner) publishFeedCVE(ctx context.Context, l line) error {
	if r.feed == nil {
		return errors.New(`there is no feed; write a "feed" line first`)
	}
	if err := r.publishCVE(ctx, l); err != nil {
		return err
	}
	files, err := r.buildLivePatch(r.feed.key, feedPatch(len(r.cves)))
	if err != nil {
		return err
	}
	r.feed.bundles = append(r.feed.bundles, files...)
	if r.auditor != nil && r.cves[len(r.cves)-1].exploited {
		r.auditor.expectFromFeed()
	}
	return r.upload(ctx, func() error { return r.refreshFeed(ctx) })
}

// failFeed makes the publisher report a failure from now on, or no longer.
func (r *runner) failFeed(ctx context.Context, l line) error {
	if r.feed == nil || l.arg(0, "off") != "off" {
		return errors.New(`write "feed" first, and then "feed-fails" or "feed-fails off"`)
	}
	r.feed.failing = nil
	if len(l.args) == 0 {
		r.feed.failing = []feed.Failure{{What: "CVE data", Since: r.now(), Error: "the download failed"}}
	}
	return r.upload(ctx, func() error { return r.refreshFeed(ctx) })
}

// renewFeed signs the index again when that is due.
func (w *world) renewFeed(ctx context.Context) error {
	if w.feed == nil || w.now().Sub(w.feed.written) < feedRenewal {
		return nil
	}
	return w.operate(ctx, func() error { return w.refreshFeed(ctx) })
}

func (w *world) refreshFeed(ctx context.Context) error {
	if err := errors.Join(w.awaitFeed(ctx), w.feed.write(w.now())); err != nil {
		return err
	}
	if _, err := w.server.client.RefreshFeed(ctx, feedName); err != nil {
		return err
	}
	return w.awaitFeed(ctx)
}

// awaitFeed waits for a refresh, which the server does in real time.
func (w *world) awaitFeed(ctx context.Context) error {
	for ; ctx.Err() == nil; time.Sleep(time.Millisecond) {
		if f, err := w.server.Feeds.Get(feedName); err != nil || !f.Refreshing {
			return err
		}
	}
	return ctx.Err()
}
