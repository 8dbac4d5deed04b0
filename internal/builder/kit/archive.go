package kit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// ErrNoArchive says that apt knows no packages at all: its lists were never fetched.
var ErrNoArchive = errors.New("apt has no package lists")

// NotInArchiveError says that the archive does not have a kernel, and what it has.
type NotInArchiveError struct {
	Ref  Ref
	What string // the package, or package=version, that is missing
	Have []Ref  // whole kernels of the same flavour and series, oldest first
}

func (e *NotInArchiveError) Error() string {
	if len(e.Have) == 0 {
		return fmt.Sprintf("%s not found in the package archive, which has no complete %s kernel of the %s series", e.What, e.Ref.Flavour(), e.Ref.Series())
	}
	names := make([]string, len(e.Have))
	for i, r := range e.Have {
		names[i] = r.Release
	}
	return fmt.Sprintf("%s not found in the package archive (available with source in this flavour and series: %s)", e.What, strings.Join(names, ", "))
}

// UnreachableError says that the archive did not answer.
type UnreachableError struct{ Err error }

func (e *UnreachableError) Error() string {
	return "cannot reach the package archive: " + e.Err.Error()
}
func (e *UnreachableError) Unwrap() error { return e.Err }

// Absent says that an error is not of this machine: the archive does not have
// what was asked for, or it is out of reach.
func Absent(err error) bool {
	_, gone := errors.AsType[*NotInArchiveError](err)
	_, file := errors.AsType[*SourceGoneError](err)
	_, unreachable := errors.AsType[*UnreachableError](err)
	return gone || file || unreachable || errors.Is(err, ErrNoArchive)
}

// silence is how apt says that a server did not answer, in the words of its http method, and dnf.
var silence = lazy.Regexp(`Temporary failure resolving|Could not resolve|[Cc]ould not connect|Unable to connect|Cannot initiate the connection|` +
	`Connection (failed|timed out|refused)|Network is unreachable|No route to host| 50[0-9] +[A-Z]|` +
	`All mirrors were tried`) // this of dnf

// fromArchive tells an archive that is out of reach from one that answered.
func fromArchive(err error) error {
	if e, ok := errors.AsType[*CommandError](err); ok && silence().MatchString(e.Output) {
		return &UnreachableError{Err: err}
	}
	return err
}

// packages are the exact packages that make one kit, all of one source version:
// those that hold the running kernel, its headers, and of Debian its source.
type packages struct {
	version string
	names   []string
	rpm     bool // dnf's, else apt's
	debian  bool // a snapshot archive may have them
}

// exact is a package in the words by which apt-get and dnf download it.
func (p packages) exact(name string) string {
	if p.rpm {
		return name + "-" + p.version + "." + rpmArch
	}
	return name + "=" + p.version
}

func (p packages) image() string  { return p.names[0] }
func (p packages) source() string { return p.names[len(p.names)-1] }

// packagesOf is for a kernel that one image package holds.
func packagesOf(ref Ref, version string) packages {
	return packagesWith(ref, version, "linux-image-")
}

// splitOf is for a kernel whose image package only depends on those that hold it.
func splitOf(ref Ref, version string) packages {
	return packagesWith(ref, version, "linux-binary-", "linux-base-", "linux-modules-")
}

func packagesWith(ref Ref, version string, holders ...string) packages {
	p := packages{version: version, debian: ref.Distro == Debian}
	for _, holder := range append(holders, "linux-headers-") {
		p.names = append(p.names, holder+ref.Release)
	}
	if ref.Distro != Ubuntu { // whose flavours have no such package of their source
		p.names = append(p.names, "linux-source-"+ref.Series())
	}
	return p
}

// eitherOf are the packages that a kernel may be in, the newer way first.
func eitherOf(ref Ref) []packages {
	if ref.Distro == Ubuntu {
		return []packages{packagesWith(ref, "", "linux-image-unsigned-", "linux-modules-")}
	}
	return []packages{splitOf(ref, ""), packagesOf(ref, "")}
}

// resolve finds the version of the kernel's packages. Errors are a *NotInArchiveError or wrap ErrNoArchive.
func (c *Cache) resolve(ctx context.Context, ref Ref) (packages, error) {
	find := c.holders
	if ref.Distro == RHEL {
		find = rhelHolders
	}
	p, versions, err := find(ctx, ref)
	if err != nil {
		return packages{}, err
	}
	var snapshotErr error
	if c.Snapshot.serves(p) && (len(versions) == 0 || ref.Version != "" && !slices.Contains(versions, ref.Version)) {
		var old packages
		if old, versions, snapshotErr = c.snapshotHolders(ctx, ref); len(versions) > 0 {
			p = old
		}
	}
	if ref.Version != "" {
		if !slices.Contains(versions, ref.Version) {
			p.version = ref.Version
			return packages{}, c.missing(ctx, ref, p.exact(p.image()), snapshotErr)
		}
		versions = []string{ref.Version}
	}
	if len(versions) == 0 {
		return packages{}, c.missing(ctx, ref, p.image(), snapshotErr)
	}
	p.version = versions[0]
	if err := c.checkPackages(ctx, ref, p); err != nil {
		return packages{}, err
	}
	return c.withExtras(ctx, ref, p)
}

// extras hold more modules of some kernels; others have them in the packages that all have.
var extras = map[string][]string{Ubuntu: {"linux-modules-extra-"}, RHEL: {"kernel-modules-core", "kernel-modules-extra"}}

func (c *Cache) withExtras(ctx context.Context, ref Ref, p packages) (packages, error) {
	for _, name := range extras[ref.Distro] {
		if !p.rpm {
			name += ref.Release
		}
		err := c.checkPackages(ctx, ref, packages{version: p.version, names: []string{name}, rpm: p.rpm})
		if err != nil && !Absent(err) {
			return packages{}, err
		}
		if err == nil {
			p.names = slices.Insert(p.names, 1, name)
		}
	}
	return p, nil
}

// holders finds which packages hold a kernel, and the versions that there are of them.
func (c *Cache) holders(ctx context.Context, ref Ref) (packages, []string, error) {
	either := eitherOf(ref)
	for _, p := range either {
		if versions := debVersions(c.PackageDir, p.image()); len(versions) > 0 {
			return p, versions, nil
		}
	}
	for _, p := range either {
		if versions, err := madison(ctx, p.image()); err != nil || len(versions) > 0 {
			return p, versions, err
		}
	}
	return either[len(either)-1], nil, nil
}

// checkPackages makes sure that every package can be had, before anything is fetched.
func (c *Cache) checkPackages(ctx context.Context, ref Ref, p packages) error {
	for _, name := range p.names {
		if findPackage(c.PackageDir, name, p.version) != "" || findPackage(filepath.Join(c.dir(ref), "debs"), name, p.version) != "" {
			continue
		}
		ask := madison
		if p.rpm {
			ask = repoquery
		}
		have, err := ask(ctx, name)
		if err != nil {
			return err
		}
		if slices.Contains(have, p.version) {
			continue
		}
		var seen []sighting
		if c.Snapshot.serves(p) {
			seen, err = c.sightings(ctx, name, p.version)
		}
		if len(seen) == 0 {
			return c.missing(ctx, ref, p.exact(name), err)
		}
	}
	return nil
}

// madison returns the versions of a package in the archive, newest first.
func madison(ctx context.Context, name string) ([]string, error) {
	out, err := run(ctx, "", "apt-cache", "madison", name)
	if err != nil {
		return nil, fmt.Errorf("query the package archive: %w", err)
	}
	return parseMadison(string(out), name), nil
}

// parseMadison reads lines of "PACKAGE | VERSION | WHERE".
func parseMadison(out, name string) []string {
	var versions []string
	for line := range strings.Lines(out) {
		f := strings.Split(line, "|")
		if len(f) < 3 || strings.TrimSpace(f[0]) != name || strings.Contains(f[2], " Sources") {
			continue
		}
		if v := strings.TrimSpace(f[1]); !slices.Contains(versions, v) {
			versions = append(versions, v)
		}
	}
	return versions
}

// missing returns the error for a package that no source has. snapshotErr is why the snapshot archive could not tell.
func (c *Cache) missing(ctx context.Context, ref Ref, what string, snapshotErr error) error {
	err := missing(ctx, ref, what)
	switch {
	case snapshotErr != nil:
		return fmt.Errorf("cannot look up %s in the snapshot archive: %w", what, snapshotErr)
	case ref.Distro == Debian && c.Snapshot.Enabled():
		return fmt.Errorf("%w; %s does not have it either", err, c.Snapshot.URL)
	}
	return err
}

func missing(ctx context.Context, ref Ref, what string) error {
	ask := Available
	if ref.Distro == RHEL {
		ask = availableRPM
	}
	all, err := ask(ctx)
	if err != nil {
		return err
	}
	e := &NotInArchiveError{Ref: ref, What: what}
	for _, o := range all {
		if o.Ref.Release == ref.Release && cmp.Or(ref.Version, o.Package) == o.Package {
			continue // the kernel that was asked for is no alternative
		}
		if o.Source && o.Ref.Flavour() == ref.Flavour() && o.Ref.Series() == ref.Series() {
			e.Have = append(e.Have, o.Ref)
		}
	}
	return e
}

// Offer is a kernel that the archive has.
type Offer struct {
	Ref     Ref
	Package string // version of the image package
	// Source says that the archive has the same version of its headers and
	// linux-source, without which no kit can be made. An rt flavour and kernels of
	// other distributions need the source package as well, which is looked for only
	// with a kit.
	Source bool
}

// Available lists the kernels that the archive offers, oldest first within a
// flavour. Errors wrap ErrNoArchive where apt has no lists.
func Available(ctx context.Context) ([]Offer, error) {
	if onlyDNF() {
		return availableRPM(ctx)
	}
	return AvailableWith(ctx)
}

// AvailableWith is Available for apt with further options, which may select other package lists.
func AvailableWith(ctx context.Context, options ...string) ([]Offer, error) {
	refs, err := availableRefs(ctx, options)
	if err != nil {
		return nil, err
	}
	names := []string{"madison"}
	for _, r := range refs {
		for _, p := range eitherOf(r) {
			for _, name := range p.names {
				if !slices.Contains(names, name) {
					names = append(names, name)
				}
			}
		}
	}
	out, err := run(ctx, "", "apt-cache", append(names, options...)...)
	if err != nil {
		return nil, fmt.Errorf("query the package archive: %w", err)
	}
	return offers(refs, string(out)), nil
}

// offers pairs each kernel with its newest image, and says whether the rest of its packages is there.
func offers(refs []Ref, madison string) []Offer {
	var list []Offer
	for _, r := range refs {
		either := eitherOf(r)
		at := slices.IndexFunc(either, func(p packages) bool { return len(parseMadison(madison, p.image())) > 0 })
		if at < 0 {
			continue
		}
		p, images := either[at], parseMadison(madison, either[at].image())
		lacks := func(name string) bool { return !slices.Contains(parseMadison(madison, name), images[0]) }
		list = append(list, Offer{Ref: r, Package: images[0], Source: !slices.ContainsFunc(p.names, lacks)})
	}
	return list
}

func availableRefs(ctx context.Context, options []string) ([]Ref, error) {
	// pkgnames would be faster, but lists packages that only others mention.
	search := []string{"search", "--names-only", "^linux-image-([0-9].*-amd64|unsigned-[0-9].*)$"}
	out, err := run(ctx, "", "apt-cache", append(search, options...)...)
	if err != nil {
		return nil, fmt.Errorf("query the package archive: %w", err)
	}
	return parseAvailable(string(out))
}

// parseAvailable reads lines of "PACKAGE - DESCRIPTION".
func parseAvailable(search string) ([]Ref, error) {
	var refs []Ref
	for line := range strings.Lines(search) {
		name, _, _ := strings.Cut(line, " - ")
		distro, release := Debian, strings.TrimPrefix(strings.TrimSpace(name), "linux-image-")
		if unsigned, ok := strings.CutPrefix(release, "unsigned-"); ok {
			distro, release = Ubuntu, unsigned
		}
		ref, err := ParseRef(distro + ":" + release)
		// Metapackages such as linux-image-6.1-amd64 and linux-image-cloud-amd64 are no kernels.
		if err != nil || strings.Count(release, ".") < 2 {
			continue
		}
		refs = append(refs, ref)
	}
	if len(refs) == 0 {
		return nil, fmt.Errorf("list kernels: %w", ErrNoArchive)
	}
	slices.SortFunc(refs, compareRefs)
	return refs, nil
}

// compareRefs sorts by flavour, then by release with numbers as numbers.
func compareRefs(a, b Ref) int {
	if n := strings.Compare(a.Flavour(), b.Flavour()); n != 0 {
		return n
	}
	return slices.Compare(numbers(a.Release), numbers(b.Release))
}

func numbers(s string) []int {
	var out []int
	for _, f := range strings.FieldsFunc(s, func(r rune) bool { return r < '0' || r > '9' }) {
		n, _ := strconv.Atoi(f)
		out = append(out, n)
	}
	return out
}

// debVersions lists the versions of a package in a folder of .deb files, newest name last.
func debVersions(dir, name string) []string {
	if dir == "" {
		return nil
	}
	var out []string
	files, _ := filepath.Glob(filepath.Join(dir, name+"_*.deb"))
	for _, f := range files {
		parts := strings.Split(filepath.Base(f), "_")
		if len(parts) == 3 {
			out = append(out, parts[1])
		}
	}
	return out
}

// download brings the packages into dir, from the folder of .debs, the archive or the snapshot
// archive, and returns their paths in the order of names.
func (c *Cache) download(ctx context.Context, p packages, dir string) ([]string, error) {
	paths := make([]string, len(p.names))
	var ask []string
	for i, name := range p.names {
		if paths[i] = findPackage(c.PackageDir, name, p.version); paths[i] != "" {
			continue
		}
		if paths[i] = findPackage(dir, name, p.version); paths[i] == "" {
			ask = append(ask, name)
		}
	}
	if len(ask) == 0 {
		return paths, nil
	}
	if err := c.fetchPackages(ctx, p, ask, dir); err != nil {
		return nil, err
	}
	for i, name := range p.names {
		if paths[i] == "" {
			paths[i] = findPackage(dir, name, p.version)
		}
		if paths[i] == "" {
			return nil, fmt.Errorf("download %s: the package is listed, but no file was downloaded", p.exact(name))
		}
	}
	return paths, nil
}

// fetchPackages downloads some of p's packages. The snapshot archive supplies those that the
// archive does not list, or has dropped since apt's lists were fetched.
func (c *Cache) fetchPackages(ctx context.Context, p packages, names []string, dir string) error {
	var ask []string
	for _, name := range names {
		ask = append(ask, p.exact(name))
	}
	switch {
	case p.rpm:
		return dnfDownload(ctx, dir, ask)
	case !c.Snapshot.serves(p):
		return aptDownload(ctx, dir, ask)
	}
	for i, name := range names {
		listed, err := madison(ctx, name)
		dropped := err == nil && !slices.Contains(listed, p.version)
		if err == nil && !dropped {
			err = aptDownload(ctx, dir, ask[i:i+1])
			e, failed := errors.AsType[*CommandError](err)
			dropped = failed && strings.Contains(e.Output, " 404 ")
		}
		if dropped {
			err = c.snapshotPackage(ctx, name, p.version, dir)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func aptDownload(ctx context.Context, dir string, ask []string) error {
	if _, err := run(ctx, dir, "apt-get", append(aptArgs("-q", "download"), ask...)...); err != nil {
		return fmt.Errorf("download: %w", fromArchive(err))
	}
	return nil
}

func findPackage(dir, name, version string) string {
	if dir == "" {
		return ""
	}
	for _, file := range []string{name + "_" + version + "_amd64.deb", name + "_" + version + "_all.deb", name + "-" + version + "." + rpmArch + ".rpm"} {
		path := filepath.Join(dir, file)
		if _, err := os.Stat(path); err == nil {
			return path
		}
	}
	return ""
}
