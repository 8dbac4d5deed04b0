package agent

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/agent/disk"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/feed"
)

const (
	feedFile = "feed.json"
	feedDir  = "feed"
	// maxOffers is how many of a feed's bundles the host keeps, so that it can go back without the network.
	maxOffers    = 3
	feedRetry    = time.Minute
	feedDownload = 10 * time.Minute
)

// Feed is the feed that a host without a server follows, and the result of its last reading.
type Feed struct {
	Version int    `json:"v"`
	Source  string `json:"source"`
	// Proxy is the one that the environment of the command had selected, or "".
	Proxy    string        `json:"proxy,omitempty"`
	Interval time.Duration `json:"interval_ns"`
	Mark     feed.Mark     `json:"mark"`
	Signer   string        `json:"signer,omitempty"`
	// Offers are the bundles for the running kernel, the newest first.
	Offers []bundle.Digest `json:"offers,omitempty"`
	// Read is the time of the last reading without an error.
	Read  time.Time `json:"read,omitzero"`
	Error string    `json:"error,omitempty"`
	// Warning is a failure of the publisher that concerns this host.
	Warning string `json:"warning,omitempty"`
}

// readFeed returns nil if the host follows none.
func readFeed(state string) (*Feed, error) {
	var f Feed
	if err := readState(filepath.Join(state, feedFile), &f, &f.Version); err != nil || f.Source == "" {
		return nil, err
	}
	return &f, nil
}

// changeFeed replaces the stored feed, which may be nil, with the result of change, unless that is nil.
func (l *Local) changeFeed(ctx context.Context, change func(old *Feed, unreadable error) (*Feed, error)) error {
	path := filepath.Join(l.Journal.Dir, feedFile)
	lock, err := safefile.Lock(ctx, path+".lock")
	if err != nil {
		return err
	}
	defer func() { _ = lock.Close() }() // it has no content
	f, err := change(readFeed(l.Journal.Dir))
	if f != nil {
		err = errors.Join(err, safefile.ReplaceJSON(path, f, "", 0o600))
	}
	return err
}

// Follow makes the host follow a feed, if that can be read now. It returns the number of bundles for the running kernel.
func (l *Local) Follow(ctx context.Context, source string, interval time.Duration) (offers int, err error) {
	f := &Feed{Version: stateVersion, Source: strings.TrimSuffix(source, "/"), Interval: interval}
	if !filepath.IsAbs(source) {
		u, err := url.Parse(source)
		if err != nil || u.Host == "" || u.Scheme != "https" && u.Scheme != "http" {
			return 0, errors.New("invalid feed: expected an https:// or http:// URL, or an absolute path")
		}
		if proxy, _ := http.ProxyFromEnvironment(&http.Request{URL: u}); proxy != nil { // an invalid one is not used
			f.Proxy = proxy.String()
		}
	}
	if err := l.NoteBoot(ctx); err != nil {
		return 0, err
	}
	err = l.changeFeed(ctx, func(old *Feed, _ error) (*Feed, error) {
		if old != nil && old.Source == f.Source {
			f.Mark, f.Signer = old.Mark, old.Signer
		}
		if err := l.refresh(ctx, f); err != nil {
			return nil, err
		}
		return f, nil
	})
	return len(f.Offers), err
}

// Unfollow forgets the feed. The running patch stays.
func (l *Local) Unfollow(ctx context.Context) error {
	return l.changeFeed(ctx, func(*Feed, error) (*Feed, error) {
		return nil, errors.Join(os.RemoveAll(filepath.Join(l.Journal.Dir, feedFile)), os.RemoveAll(filepath.Join(l.Journal.Dir, feedDir)))
	})
}

// followFeed reads the feed at once, because a boot may have changed the kernel, and then at its interval.
// It has an executor of its own, so that a slow download delays no revert.
func (a *Agent) followFeed(ctx context.Context) {
	l := NewLocal(a.o)
	var tried time.Time
	for ; ctx.Err() == nil; _ = wait.Sleep(ctx, a.o.Timing.Look) {
		if f, _ := readFeed(a.o.State); f == nil || time.Since(tried) < f.pause() { // status reports an unreadable file
			continue
		}
		tried = time.Now()
		err := l.changeFeed(ctx, func(f *Feed, err error) (*Feed, error) {
			if f != nil {
				err = l.refresh(ctx, f)
			}
			return f, err
		})
		if err != nil && ctx.Err() == nil {
			a.o.Log.Warn("cannot read the feed; retrying", "err", err)
		}
	}
}

func (f *Feed) pause() time.Duration {
	if f.Error != "" {
		return min(f.Interval, feedRetry)
	}
	return f.Interval
}

// refresh reads the feed, and records the result in f.
func (l *Local) refresh(ctx context.Context, f *Feed) error {
	x, err := l.readIndex(ctx, f)
	if err == nil {
		f.Mark, f.Signer = x.Mark(), bundle.KeyID(x.Key)
		err = l.fetchOffers(ctx, f, x.Bundles)
	}
	if err != nil {
		f.Error = err.Error()
		return fmt.Errorf("read the feed: %w", err)
	}
	f.Read, f.Error = time.Now().UTC(), ""
	for _, failing := range x.Failing {
		if id, _ := l.Kernel(); !strings.Contains(failing.What, ":") || strings.Contains(failing.What, id.Release) { // an input, or this kernel
			f.Warning = "the publisher fails for " + failing.What + ": " + failing.Error
		}
	}
	return nil
}

// readIndex takes the withdrawal lists before it checks the signer. They are signed by themselves, and carry key rotations.
func (l *Local) readIndex(ctx context.Context, f *Feed) (x feed.Signed, err error) {
	f.Warning = ""
	file, err := f.get(ctx, feed.IndexName, feed.MaxIndex)
	if err == nil {
		x, err = feed.Decode(file)
	}
	if err != nil {
		return x, err
	}
	for _, entry := range x.Withdrawals {
		list, err := f.file(ctx, entry)
		if err != nil {
			return x, err
		}
		_, err = l.TakeList(ctx, list)
		ofAnotherKey := errors.Is(err, disk.ErrSuperseded) || errors.Is(err, bundle.ErrUnknownPublisher)
		if err != nil && !ofAnotherKey && !errors.Is(err, disk.ErrOlderList) {
			return x, err
		}
	}
	ring, err := l.Keyring()
	if err := cmp.Or(err, x.Verify(ring.Current())); err != nil {
		return x, err
	}
	if f.Signer != bundle.KeyID(x.Key) && !slices.ContainsFunc(ring.Current(), func(k ed25519.PublicKey) bool { return bundle.KeyID(k) == f.Signer }) {
		return x, x.Succeeds(f.Mark, time.Now())
	}
	return x, x.Follows(f.Mark, time.Now())
}

// fetchOffers downloads the newest bundles for the running kernel, and removes the others.
func (l *Local) fetchOffers(ctx context.Context, f *Feed, listed []feed.Bundle) error {
	id, err := l.Kernel()
	dir := filepath.Join(l.Journal.Dir, feedDir)
	if err := cmp.Or(err, os.MkdirAll(dir, 0o700)); err != nil {
		return err
	}
	var offers []bundle.Digest
	for _, b := range slices.Backward(listed) {
		if b.Kernel.Mismatch(id) != "" || len(offers) == maxOffers {
			continue
		}
		path := filepath.Join(dir, b.Digest.Hex())
		if have, err := safefile.Bytes(path, bundle.MaxFile); err != nil || b.Check(have) != nil {
			file, err := f.file(ctx, b.File)
			if err == nil {
				err = safefile.Replace(path, file, 0o600)
			}
			if err != nil {
				return err
			}
		}
		offers = append(offers, b.Digest)
	}
	f.Offers = offers
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if !slices.ContainsFunc(offers, func(d bundle.Digest) bool { return d.Hex() == e.Name() }) {
			err = errors.Join(err, os.Remove(filepath.Join(dir, e.Name())))
		}
	}
	return err
}

func (f *Feed) file(ctx context.Context, entry feed.File) ([]byte, error) {
	data, err := f.get(ctx, entry.Path(), entry.Size)
	if err != nil {
		return nil, err
	}
	return data, entry.Check(data)
}

// get returns a file of the feed, or a little more than limit bytes of it.
func (f *Feed) get(ctx context.Context, path string, limit int64) ([]byte, error) {
	if filepath.IsAbs(f.Source) {
		return safefile.Bytes(filepath.Join(f.Source, path), limit)
	}
	ctx, cancel := context.WithTimeout(ctx, feedDownload)
	defer cancel()
	u, err := url.Parse(f.Source)
	if err != nil {
		return nil, errors.New("its URL is invalid")
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.JoinPath(path).String(), nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Cache-Control", "no-cache")
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true, DisableCompression: true}
	if proxy, err := url.Parse(f.Proxy); f.Proxy != "" && err == nil {
		transport.Proxy = http.ProxyURL(proxy)
	}
	resp, err := (&http.Client{Transport: transport}).Do(req)
	if err != nil {
		return nil, cmp.Or(errors.Unwrap(err), err) // the outer error has the URL's query
	}
	defer func() { _ = resp.Body.Close() }() // it is only read
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s responded with status %d for %s", u.Host, resp.StatusCode, path)
	}
	return io.ReadAll(io.LimitReader(resp.Body, limit+1))
}

// publicSource returns the source without the parts of a URL that hold credentials.
func (f *Feed) publicSource() string {
	u, err := url.Parse(f.Source)
	if err != nil || u.Host == "" {
		return f.Source
	}
	return u.Scheme + "://" + u.Host + u.Path
}
