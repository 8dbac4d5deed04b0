package image

import (
	"context"
	"crypto/sha256"
	_ "embed"
	"fmt"
	"os"
	"path/filepath"

	"github.com/afloat-project/afloat/internal/builder/kit"
)

//go:embed container.sh
var containerScript string

// Container returns the root directory that container hosts start from, with further Debian packages.
// It is built once, and has none of the updates of Debian's security suite.
func Container(ctx context.Context, cache *kit.Cache, packages []string, notify func(line string)) (string, error) {
	// Other users must not reach the setuid programs in it.
	dir := filepath.Join(cache.Dir, "images", "containers")
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		return "", fmt.Errorf("build image: %w", err)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", fmt.Errorf("build image: %w", err)
	}
	more := afterCommas(packages)
	sum := sha256.Sum256([]byte(more + "\x00" + containerScript))
	return cached(ctx, filepath.Join(dir, fmt.Sprintf("debian-%x", sum[:6])), "the image for container hosts", containerScript, []string{more}, notify)
}
