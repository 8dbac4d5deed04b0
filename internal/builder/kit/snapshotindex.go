package kit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// UnverifiedError reports a package of the snapshot archive that no signed index covers.
type UnverifiedError struct {
	Package string // NAME=VERSION
	Err     error
}

func (e *UnverifiedError) Error() string {
	return fmt.Sprintf("cannot verify %s from the snapshot archive: %v", e.Package, e.Err)
}

func (e *UnverifiedError) Unwrap() error { return e.Err }

// indexOnly configures an apt that only fetches indexes, and fails unless they arrive signed, whatever
// the machine allows. Old Release files have expired, which is harmless: the package's version is fixed.
const indexOnly = `#clear APT::Update::Pre-Invoke;
#clear APT::Update::Post-Invoke;
#clear APT::Update::Post-Invoke-Success;
APT::Update::Error-Mode "any";
Acquire::AllowInsecureRepositories "false";
Acquire::AllowWeakRepositories "false";
Acquire::Check-Valid-Until "false";
Acquire::GzipIndexes "false";
Acquire::IndexTargets::deb::Packages::KeepCompressed "false";
Acquire::IndexTargets::deb-src::Sources::KeepCompressed "false";
Dir::Cache::pkgcache "";
Dir::Cache::srcpkgcache "";
`

// indexKind is a kind of sources.list entry, and the index that it fetches.
type indexKind struct{ entry, target string }

var (
	binaryIndex = indexKind{"deb", "Packages"}
	sourceIndex = indexKind{"deb-src", "Sources"}
)

// signedStanza returns a package's fields from the index of a suite, which apt has verified.
// Errors wrap ErrNoSource if the suite does not exist or does not list the package.
func (c *Cache) signedStanza(ctx context.Context, repo repository, kind indexKind, name, version string) (map[string][]string, error) {
	keyring, err := filepath.Abs(c.Snapshot.Keyring)
	if err == nil {
		_, err = os.Stat(keyring)
	}
	if err != nil {
		return nil, fmt.Errorf("read Debian's keys: %w", err)
	}
	apt, err := c.ownApt("")
	defer apt.remove()
	if err != nil {
		return nil, err
	}
	apt.list = filepath.Join(apt.state, "snapshot.list")
	entry := fmt.Sprintf("%s [arch=amd64 target=%s signed-by=%s] %s %s main\n", kind.entry, kind.target, keyring, repo.uri, repo.release)
	if err := errors.Join(os.WriteFile(apt.list, []byte(entry), 0o644), os.WriteFile(filepath.Join(apt.state, "conf"), []byte(indexOnly), 0o644)); err != nil {
		return nil, err
	}
	if _, err := apt.run(ctx, "update"); err != nil {
		return nil, indexError(err)
	}
	out, err := apt.run(ctx, "indextargets", "--format", "$(TRUSTED) $(FILENAME)", "Created-By: "+kind.target)
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(string(out)) { // amd64, and perhaps all
		path, trusted := strings.CutPrefix(strings.TrimSpace(line), "yes ")
		if !trusted {
			continue
		}
		f, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		stanza, err := findStanza(f, "Package", name, version)
		if err := cmp.Or(err, f.Close()); !errors.Is(err, ErrNoSource) {
			return stanza, err
		}
	}
	return nil, ErrNoSource
}

// indexError tells a suite that does not exist from a server that fails and an index that apt refuses.
func indexError(err error) error {
	e, failed := errors.AsType[*CommandError](err)
	switch {
	case !failed:
		return err
	case silence().MatchString(e.Output):
		return &UnreachableError{Err: err}
	case !strings.Contains(e.Output, "does not have a Release file"):
		for line := range strings.Lines(e.Output) {
			if reason, ok := strings.CutPrefix(line, "E: "); ok { // first, because a feed's summary has one line
				return fmt.Errorf("%s\n%w", strings.TrimSpace(reason), err)
			}
		}
		return err
	case strings.Contains(e.Output, " 404 "):
		return ErrNoSource
	}
	return &UnreachableError{Err: err}
}

// findSigned returns a suite of a snapshot whose signed index lists a package, and the package's fields.
func (c *Cache) findSigned(ctx context.Context, name, version string) (repository, map[string][]string, error) {
	sightings, err := c.sightings(ctx, name, version)
	if err != nil {
		return repository{}, nil, err
	}
	if len(sightings) == 0 {
		return repository{}, nil, &SourceGoneError{File: name + "=" + version, Err: fmt.Errorf("%s does not have it either", c.Snapshot.URL)}
	}
	var refused error
	for _, delay := range []time.Duration{0, 24 * time.Hour} { // a file may reach the pool before the index lists it
		for _, s := range sightings {
			for _, suite := range suitesOf(s.archive, version) {
				repo := repository{uri: c.Snapshot.at("archive/" + s.archive + "/" + s.at.Add(delay).Format(stampLayout) + "/"), release: suite}
				stanza, err := c.signedStanza(ctx, repo, binaryIndex, name, version)
				if _, unreachable := errors.AsType[*UnreachableError](err); err == nil || unreachable || ctx.Err() != nil {
					return repo, stanza, err
				}
				if !errors.Is(err, ErrNoSource) {
					refused = cmp.Or(refused, err)
				}
			}
		}
	}
	return repository{}, nil, &UnverifiedError{Package: name + "=" + version, Err: cmp.Or(refused, errors.New("no signed index lists it"))}
}

// fieldOf returns the first word of a stanza's field, or "".
func fieldOf(stanza map[string][]string, name string) string {
	word, _, _ := strings.Cut(strings.Join(stanza[name], " "), " ")
	return word
}

// snapshotPackage downloads a binary package into dir.
func (c *Cache) snapshotPackage(ctx context.Context, name, version, dir string) error {
	repo, stanza, err := c.findSigned(ctx, name, version)
	if err != nil {
		return err
	}
	hash, size := fieldOf(stanza, "SHA256"), fieldOf(stanza, "Size")
	if len(hash) != 64 || size == "" {
		return &UnverifiedError{Package: name + "=" + version, Err: errors.New("the signed index lacks its SHA-256 or its size")}
	}
	file := name + "_" + version + "_amd64.deb"
	if fieldOf(stanza, "Architecture") == "all" {
		file = name + "_" + version + "_all.deb"
	}
	return fetchVerified(ctx, repo.uri+fieldOf(stanza, "Filename"), filepath.Join(dir, file), hash, "Checksum-FileSize:"+size)
}

// snapshotSeries downloads the debian.tar of a kernel's source package into dir, and returns its path.
func (c *Cache) snapshotSeries(ctx context.Context, p packages, dir string) (string, error) {
	repo, stanza, err := c.findSigned(ctx, p.source(), p.version)
	if err != nil {
		return "", err
	}
	name := cmp.Or(fieldOf(stanza, "Source"), p.source())
	file := sourceStem(name, p.version) + debianTarEnd
	var files []sourceFile
	if stanza, err = c.signedStanza(ctx, repo, sourceIndex, name, p.version); err == nil {
		files, err = filesOf(stanza, file)
	}
	if err != nil {
		return "", &UnverifiedError{Package: file, Err: err}
	}
	path := filepath.Join(dir, file)
	return path, fetchVerified(ctx, repo.uri+files[0].dir+"/"+file, path, files[0].sha256)
}

// fetchVerified downloads a file, and gives it its name only after its hash is checked. A later
// fetch trusts every package that it finds, also after this one was killed.
func fetchVerified(ctx context.Context, uri, path, sha256 string, checks ...string) error {
	staging := filepath.Join(filepath.Dir(path), ".unverified")
	staged := filepath.Join(staging, filepath.Base(path))
	err := errors.Join(os.RemoveAll(staging), os.Mkdir(staging, 0o755))
	if err == nil {
		err = aptFetch(ctx, uri, staged, sha256, checks...)
	}
	if err == nil {
		err = os.Rename(staged, path)
	}
	return errors.Join(err, os.RemoveAll(staging))
}
