package kit

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	deb "pault.ag/go/debian/version"
)

// Upload is a version of Debian's kernel source package, as the archive's signed index lists it.
type Upload struct {
	Version string
	uri     string
	tarball sourceFile
}

// Upstream returns the version of the upstream source that the upload patches, such as 6.1.174.
func (u Upload) Upstream() string {
	upstream, _, _ := strings.Cut(u.Version, "-")
	return upstream
}

func comparePackages(a, b string) int {
	x, _ := deb.Parse(a) // an invalid version sorts first
	y, _ := deb.Parse(b)
	return deb.Compare(x, y)
}

// LaterUploads returns the uploads of a Debian kit's series that are newer than the kit, the newest first.
// apt checks the indexes against the archive's keys. They are kept, so that a later call downloads
// only what has changed. If they cannot be updated, it calls warn and uses those that it has.
func (c *Cache) LaterUploads(ctx context.Context, k *Kit, warn func(error)) (all []Upload, err error) {
	apt := ownApt{state: filepath.Join(c.Dir, "uploads", "apt")}
	if err := apt.create(); err != nil {
		return nil, err
	}
	unlock, err := Lock(ctx, apt.state+".lock")
	if err != nil {
		return nil, err
	}
	defer unlock()
	if _, err := apt.run(ctx, "update"); err != nil {
		warn(fromArchive(err))
	}
	out, err := apt.run(ctx, "indextargets", "--format", "$(ORIGIN)|$(REPO_URI)|$(FILENAME)", "Created-By: Sources", "Trusted: yes")
	if err != nil {
		return nil, fmt.Errorf("list apt indexes: %w", err)
	}
	for line := range strings.Lines(string(out)) {
		f := strings.SplitN(strings.TrimSpace(line), "|", 3)
		if len(f) < 3 || f[0] != "Debian" && f[0] != "Debian Backports" {
			continue
		}
		found, err := readUploads(f[2], f[1], k.Ref.Series())
		if err != nil {
			return nil, fmt.Errorf("read the source package index: %w", err)
		}
		all = append(all, found...)
	}
	all = slices.DeleteFunc(all, func(u Upload) bool { return comparePackages(u.Version, k.Package) <= 0 })
	slices.SortStableFunc(all, func(a, b Upload) int { return comparePackages(b.Version, a.Version) })
	return all, nil
}

// readUploads returns the uploads of a series in an index. Of its 50 MB, it parses only the kernel's stanzas.
func readUploads(index, uri, series string) (all []Upload, err error) {
	f, err := os.Open(index)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	stanzas := bufio.NewScanner(f)
	stanzas.Buffer(make([]byte, 1<<20), 16<<20)
	stanzas.Split(scanStanzas)
	for stanzas.Scan() {
		name, _, _ := strings.Cut(strings.TrimPrefix(stanzas.Text(), "Package: "), "\n")
		if name != "linux" && name != "linux-"+series {
			continue
		}
		_, rest, _ := strings.Cut(stanzas.Text(), "\nVersion: ")
		version, _, _ := strings.Cut(rest, "\n")
		if !strings.HasPrefix(version, series+".") || strings.Contains(version, "/") {
			continue
		}
		files, err := parseSources(strings.NewReader(stanzas.Text()), name, version, sourceStem(name, version)+debianTarEnd)
		if err != nil {
			return nil, err
		}
		all = append(all, Upload{version, uri, files[0]})
	}
	return all, stanzas.Err()
}

// scanStanzas is a bufio.SplitFunc for text with empty lines between its parts.
func scanStanzas(data []byte, atEOF bool) (advance int, token []byte, err error) {
	if stanza, _, found := bytes.Cut(data, []byte("\n\n")); found {
		return len(stanza) + 2, stanza, nil
	}
	if atEOF && len(data) > 0 {
		return len(data), data, nil
	}
	return 0, nil, nil
}

// AddedPatches returns the paths of the patches that an upload applies and the kit does not, in their order.
// It downloads about 2 MB, once.
func (c *Cache) AddedPatches(ctx context.Context, k *Kit, u Upload) ([]string, error) {
	dir := filepath.Join(c.Dir, "uploads", u.tarball.sha256)
	err := once(ctx, dir, func(work string) error {
		tarball := filepath.Join(work, u.tarball.file)
		if err := aptFetch(ctx, u.uri+u.tarball.dir+"/"+u.tarball.file, tarball, u.tarball.sha256); err != nil {
			return err
		}
		_, err := run(ctx, work, "tar", "--extract", "--no-same-owner", "--file="+tarball, patchesDir)
		return errors.Join(err, os.Remove(tarball))
	})
	if err != nil {
		return nil, fmt.Errorf("get the patches of Debian's %s: %w", u.Version, err)
	}
	own, err := k.Patches()
	if err != nil {
		return nil, err
	}
	added, err := patchesIn(dir)
	return slices.DeleteFunc(added, func(path string) bool {
		return slices.Contains(own, filepath.Join(k.Dir, packagingDir, strings.TrimPrefix(path, dir)))
	}), err
}

// NewestSource returns a directory with Debian's newest source of a kit's series, or "" if the archive
// has none that is newer than the kit. That is half the download of a kit, and needs no compiler.
func (c *Cache) NewestSource(ctx context.Context, k *Kit, progress func(string)) (string, error) {
	name := "linux-source-" + k.Ref.Series()
	versions, err := madison(ctx, name)
	if err != nil || len(versions) == 0 || comparePackages(versions[0], k.Package) <= 0 {
		return "", err
	}
	trees := filepath.Join(c.Dir, "trees", name)
	dir := filepath.Join(trees, versions[0])
	return dir, once(ctx, dir, func(work string) error {
		progress("downloading " + name + " " + versions[0] + ", to check the commits against it")
		files, err := c.download(ctx, packages{version: versions[0], names: []string{name}, debian: true}, work)
		if err != nil {
			return err
		}
		older, _ := filepath.Glob(filepath.Join(trees, "*[0-9]")) // the pattern is valid
		for _, tree := range older {
			err = errors.Join(err, os.RemoveAll(tree))
		}
		return errors.Join(err, unpackSome(ctx, files[0], name, work, nil))
	})
}

// once creates dir unless it exists. It appears only after fill has succeeded in another directory.
func once(ctx context.Context, dir string, fill func(work string) error) error {
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		return err
	}
	unlock, err := Lock(ctx, dir+".lock")
	if err != nil {
		return err
	}
	defer unlock()
	if _, err := os.Stat(dir); err == nil {
		return nil
	}
	work := dir + ".partial"
	if err := errors.Join(os.RemoveAll(work), os.Mkdir(work, 0o755)); err != nil {
		return err
	}
	if err := fill(work); err != nil {
		return errors.Join(err, os.RemoveAll(work))
	}
	return os.Rename(work, dir)
}
