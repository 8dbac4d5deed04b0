// Package feedtest writes feeds for tests.
package feedtest

import (
	"crypto/ed25519"
	"os"
	"path/filepath"
	"time"

	"github.com/afloat-project/afloat/internal/base/durable"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/feed"
)

// Write puts files into the feed in dir, and then an index that lists them. A file that is neither
// a bundle nor a withdrawal list counts as CVE data. The index expires after the default validity,
// unless x has an expiry.
func Write(dir string, key ed25519.PrivateKey, x feed.Index, files ...[]byte) error {
	if err := os.MkdirAll(filepath.Join(dir, feed.FilesDir), 0o755); err != nil {
		return err
	}
	for _, file := range files {
		if b, err := feed.BundleOf(file); err == nil {
			x.Bundles = append(x.Bundles, b)
		} else if bundle.IsWithdrawals(file) {
			x.Withdrawals = append(x.Withdrawals, feed.FileOf(file))
		} else {
			x.CVEs = feed.FileOf(file)
		}
		if err := os.WriteFile(Path(dir, file), file, 0o644); err != nil {
			return err
		}
	}
	if x.Created.IsZero() {
		x.Created = time.Now()
	}
	if x.Expires.IsZero() {
		x.Expires = x.Created.Add(feed.DefaultValidity)
	}
	index, err := feed.Seal(key, x)
	if err != nil {
		return err
	}
	return durable.Write(filepath.Join(dir, feed.IndexName), index, 0o644)
}

// Path returns where the feed in dir keeps a file.
func Path(dir string, file []byte) string { return filepath.Join(dir, feed.FileOf(file).Path()) }
