package kit

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	deb "pault.ag/go/debian/version"

	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/wait"
)

// Snapshot is a server with the layout of snapshot.debian.org, which keeps the packages that
// Debian's archive has dropped. Its API only says where to look. A file is accepted if its hash is
// in an index that a key of Keyring has signed.
type Snapshot struct {
	// URL is the server's address. "" and "off" mean that there is none.
	URL string
	// Keyring is the file with the archive's public keys.
	Keyring string
}

// UserSnapshot returns Debian's service and keys, or those that the environment names.
func UserSnapshot() Snapshot {
	address, set := os.LookupEnv("AFLOAT_DEBIAN_SNAPSHOT")
	if !set {
		address = "https://snapshot.debian.org"
	}
	return Snapshot{URL: address, Keyring: cmp.Or(os.Getenv("AFLOAT_DEBIAN_KEYRING"), "/usr/share/keyrings/debian-archive-keyring.gpg")}
}

// Enabled reports whether there is a server to ask.
func (s Snapshot) Enabled() bool { return s.URL != "" && s.URL != "off" }

// Validate checks the address. It refuses a password, which errors would show and a feed would publish.
func (s Snapshot) Validate() error {
	u, err := url.Parse(s.URL)
	if s.Enabled() && (err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Host == "" || u.User != nil || strings.ContainsAny(s.URL, " ?#")) {
		return errors.New("expected off, or an http:// or https:// URL without a password or a query")
	}
	return nil
}

func (s Snapshot) at(path string) string { return strings.TrimRight(s.URL, "/") + "/" + path }

// serves reports whether the server is asked for those of the packages that the archive lacks.
func (s Snapshot) serves(p packages) bool { return p.debian && s.Enabled() }

// Limits of one request to the API, and of the snapshots that are searched for one package.
const (
	maxAnswer     = 8 << 20 // bytes
	answerTimeout = 3 * time.Minute
	maxSightings  = 4
)

// askSnapshot returns an answer of the API, or the zero value if it knows no such package.
// It uses apt's transport, so that apt's proxies and passwords apply.
func askSnapshot[T any](ctx context.Context, c *Cache, path string) (answer T, err error) {
	if err := c.Snapshot.Validate(); err != nil {
		return answer, fmt.Errorf("invalid AFLOAT_DEBIAN_SNAPSHOT: %w", err)
	}
	dir, err := os.MkdirTemp(c.Dir, ".snapshot-")
	if err != nil {
		return answer, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	limited, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	address, file := c.Snapshot.at(path), filepath.Join(dir, "answer")
	go cancelAbove(limited, cancel, file, maxAnswer)
	err = aptFetch(limited, address, file, "")
	if _, unknown := errors.AsType[*SourceGoneError](err); unknown {
		return answer, nil
	}
	if _, unreachable := errors.AsType[*UnreachableError](err); unreachable || ctx.Err() != nil {
		return answer, cmp.Or(context.Cause(ctx), err)
	}
	var text []byte
	if err == nil || larger(file, maxAnswer) { // input.Bytes names the limit
		text, err = input.Bytes(file, maxAnswer)
	}
	if err == nil {
		err = json.Unmarshal(text, &answer)
	}
	if err != nil { // such as a rate limit, or a proxy's error page
		return answer, &UnreachableError{Err: fmt.Errorf("%s: %w", address, err)}
	}
	return answer, nil
}

func larger(file string, limit int64) bool {
	info, err := os.Stat(file)
	return err == nil && info.Size() > limit
}

// cancelAbove ends a download once its file exceeds the limit. apt can check only an exact size.
func cancelAbove(ctx context.Context, cancel context.CancelFunc, file string, limit int64) {
	defer cancel()
	for !larger(file, limit) {
		if wait.Sleep(ctx, 50*time.Millisecond) != nil {
			return
		}
	}
}

// snapshotHolders returns the packages that hold a Debian kernel, and their versions, the newest first.
func (c *Cache) snapshotHolders(ctx context.Context, ref Ref) (p packages, versions []string, err error) {
	type answer struct {
		Result []struct {
			Version string `json:"binary_version"`
		} `json:"result"`
	}
	for _, p = range eitherOf(ref) {
		known, err := askSnapshot[answer](ctx, c, "mr/binary/"+p.image()+"/")
		for _, r := range known.Result {
			if versionPattern().MatchString(r.Version) {
				versions = append(versions, r.Version)
			}
		}
		if err != nil || len(versions) > 0 {
			slices.SortFunc(versions, func(a, b string) int { return deb.Compare(deb.Version{Version: b}, deb.Version{Version: a}) })
			return p, versions, err
		}
	}
	return p, nil, nil
}

// The archives that kernels are released in.
const (
	mainArchive     = "debian"
	securityArchive = "debian-security"
)

// stampLayout is the form of a snapshot's time. The server answers with the last snapshot up to that time.
const stampLayout = "20060102T150405Z"

// sighting is the first snapshot of an archive that had a package.
type sighting struct {
	archive string
	at      time.Time
}

// sightings returns where the server first saw a package, the security archive first: its indexes are small.
func (c *Cache) sightings(ctx context.Context, name, version string) ([]sighting, error) {
	type answer struct {
		Result []struct {
			Architecture string `json:"architecture"`
			Hash         string `json:"hash"`
		} `json:"result"`
		Files map[string][]struct {
			Archive   string `json:"archive_name"`
			FirstSeen string `json:"first_seen"`
		} `json:"fileinfo"`
	}
	known, err := askSnapshot[answer](ctx, c, "mr/binary/"+name+"/"+version+"/binfiles?fileinfo=1")
	var found []sighting
	for _, r := range known.Result {
		for _, f := range known.Files[r.Hash] {
			at, invalid := time.Parse(stampLayout, f.FirstSeen)
			if invalid == nil && (r.Architecture == "amd64" || r.Architecture == "all") && (f.Archive == mainArchive || f.Archive == securityArchive) {
				found = append(found, sighting{f.Archive, at})
			}
		}
	}
	slices.SortFunc(found, func(a, b sighting) int { return cmp.Or(strings.Compare(b.archive, a.archive), a.at.Compare(b.at)) })
	found = slices.Compact(found)
	return found[:min(len(found), maxSightings)], err
}

// codenames has Debian's releases by their numbers, and by the series of their own kernels.
var codenames = map[string]string{"11": "bullseye", "5.10": "bullseye", "12": "bookworm", "6.1": "bookworm", "13": "trixie", "6.12": "trixie", "14": "forky"}

// rebuiltFor matches the mark of a version that was rebuilt for a release, as in 6.12.12-1~bpo12+1.
var rebuiltFor = lazy.Regexp(`[~+](deb|bpo)([0-9]+)`)

// suitesOf returns the suites in which a kernel version may first appear. The API does not tell.
func suitesOf(archive, version string) []string {
	kind, release := "", Ref{Release: version}.Series()
	if m := rebuiltFor().FindStringSubmatch(version); m != nil {
		kind, release = m[1], m[2]
	}
	codename := cmp.Or(codenames[release], "stable")
	switch {
	case archive == securityArchive:
		return []string{codename + "-security"}
	case kind == "bpo":
		return []string{codename + "-backports"}
	}
	return []string{codename + "-proposed-updates", codename + "-updates", codename, "sid"}
}
