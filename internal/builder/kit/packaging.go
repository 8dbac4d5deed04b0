package kit

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// A Debian kit keeps its package's changelog and patches, because they name the fixes that Debian has backported.
const (
	changelogFile = "changelog.Debian.gz"
	packagingDir  = "packaging"
	patchesDir    = "debian/patches"
)

// Changelog returns the path of the package's gzipped changelog. Only Debian's kits have that file, except those of afloat up to 0.3.0.
func (k *Kit) Changelog() string { return filepath.Join(k.Dir, changelogFile) }

// Patches returns the paths of the patches that the package applies. It returns none if its source was not available.
func (k *Kit) Patches() ([]string, error) { return patchesIn(filepath.Join(k.Dir, packagingDir)) }

// patchesIn returns the paths of the patches of an unpacked source package.
func patchesIn(root string) ([]string, error) {
	dir := filepath.Join(root, patchesDir)
	text, err := os.ReadFile(filepath.Join(dir, "series"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	names, err := parseSeries(text)
	for i := range names {
		names[i] = filepath.Join(dir, names[i])
	}
	return names, err
}

// keepPackaging stores the changelog from the unpacked linux-source package in root, and the patches of the source package.
// A kit works without them: the archive drops sources before their packages, and a site may be offline.
func (m *maker) keepPackaging(ctx context.Context, root string) error {
	err := os.Rename(filepath.Join(root, "usr/share/doc", m.pkg.source(), changelogFile), m.kit.Changelog())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	dir := m.path(packagingDir)
	if err := errors.Join(os.RemoveAll(dir), os.MkdirAll(dir, 0o755)); err != nil {
		return err
	}
	tarball := m.series
	if tarball == "" {
		if tarball, err = m.cache.downloadSource(ctx, m.kit.Ref, m.pkg, m.path("debs"), debianTarEnd); err != nil {
			return context.Cause(ctx)
		}
	}
	_, err = run(ctx, dir, "tar", "--extract", "--no-same-owner", "--file="+tarball, patchesDir)
	return err
}
