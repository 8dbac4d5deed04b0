package catalog

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/model/feed"
	"github.com/afloat-project/afloat/internal/server/outbound"
)

// A download may take baseTimeout, plus one second for every minRate bytes of its limit.
const (
	baseTimeout = 30 * time.Second
	minRate     = 64 << 10
)

var errMissing = errors.New("does not exist")

// source reads the file at a slash-separated path of a feed. It may return more than limit bytes,
// but not many more.
type source func(ctx context.Context, path string, limit int64) ([]byte, error)

// openSource accepts an absolute path or a URL, and reads nothing from it.
func openSource(location string, settings outbound.Settings) (source, error) {
	if filepath.IsAbs(location) {
		return func(_ context.Context, path string, limit int64) ([]byte, error) {
			return readFile(filepath.Join(location, path), limit)
		}, nil
	}
	// A proxy must not serve an old index. CVE data is a gzip file, which Go would unpack if the web
	// server labeled it with a content encoding and the request named none.
	settings.Headers = append(slices.Clone(settings.Headers), "Cache-Control: no-cache", "Accept-Encoding: identity")
	client, err := outbound.New(location, settings)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, path string, limit int64) ([]byte, error) {
		return download(ctx, client, displaySource(location), path, limit)
	}, nil
}

func readFile(path string, limit int64) ([]byte, error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() { // opening a pipe would block
		return nil, fmt.Errorf("%s is not a regular file", path)
	}
	data, err := input.Bytes(path, limit)
	if _, large := errors.AsType[*input.TooLargeError](err); large {
		return nil, fmt.Errorf("%s is %w (limit: %d bytes)", path, feed.ErrOversized, limit)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s %w on the server", path, errMissing)
	}
	return data, err
}

// download gets one file. base is the feed's URL for messages, without credentials.
func download(ctx context.Context, client *outbound.Client, base, path string, limit int64) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, baseTimeout+time.Duration(limit/minRate)*time.Second)
	defer cancel()
	res, err := client.Do(ctx, outbound.Request{Method: http.MethodGet, Path: path, Limit: max(limit, 1<<20)}) // with room for an error page
	switch {
	case errors.Is(err, outbound.ErrTooLarge):
		return nil, fmt.Errorf("%s is %w (limit: %d bytes)", path, feed.ErrOversized, limit)
	case err != nil:
		return nil, err
	case res.Code == http.StatusNotFound:
		return nil, fmt.Errorf("%s %w at %s", path, errMissing, base)
	case res.Code != http.StatusOK:
		return nil, fmt.Errorf("%s responded with %s for %s", base, res.Status(), path)
	}
	return res.Body, nil
}

// file returns a listed file after checking its size and hash.
func (read source) file(ctx context.Context, f feed.File) ([]byte, error) {
	data, err := read(ctx, f.Path(), f.Size)
	if errors.Is(err, errMissing) {
		return nil, fmt.Errorf("the feed is %w: %s is missing", feed.ErrTruncated, f.Path())
	}
	if err != nil {
		return nil, err
	}
	return data, f.Check(data)
}

// displaySource removes the parts of a URL that hold credentials.
func displaySource(location string) string {
	u, err := outbound.ParseURL(location)
	if err != nil {
		return location
	}
	u.User, u.RawQuery, u.Fragment = nil, "", ""
	return u.String()
}
