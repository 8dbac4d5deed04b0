package dnf

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/ordering"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/packages"
)

func pkg(name, arch, version string) packages.Package {
	return packages.Package{Name: name, Arch: arch, Version: strings.TrimPrefix(version, "0:")}
}

// nevra returns the argument that names exactly one package.
func nevra(p packages.Package) string { return p.Name + "-" + p.Version + "." + p.Arch }

func nevras(pkgs []packages.Package) (args []string) {
	for _, p := range pkgs {
		args = append(args, nevra(p))
	}
	return args
}

func file(p packages.Package) string { return pkgmgr.FileName(p, ".rpm") }

func older(a, b string) bool { return packages.RPM.Compare(a, b) < 0 }

func withoutEpoch(version string) string { return version[strings.IndexByte(version, ':')+1:] }

// alike reports whether two packages are versions of the same one. An update may change to or from noarch.
func alike(p, q packages.Package) bool {
	return p.Name == q.Name && (p.Arch == q.Arch || p.Arch == "noarch" || q.Arch == "noarch")
}

// source is a source package. Its version has no epoch, because its binaries may have different ones.
type source struct{ name, version string }

var sourceFile = lazy.Regexp(`^(.+)-([^-]+-[^-]+)\.(?:no)?src\.rpm$`)

// sourceOf reads the name of a package's source RPM. A package without one is its own source.
func sourceOf(p packages.Package, sourceRPM string) source {
	if f := sourceFile().FindStringSubmatch(sourceRPM); f != nil {
		return source{f[1], f[2]}
	}
	return source{p.Name, p.Version}
}

// versionFor returns the source's version, or "" if it equals that of its binary p.
func (s source) versionFor(p packages.Package) string {
	if s.version == p.Version {
		return ""
	}
	return s.version
}

// database is the installed packages.
type database struct {
	// byName has several versions of a kernel, and of any package whose update was interrupted.
	byName  map[string][]packages.Package
	sources map[packages.Package]source
}

const queryFormat = "%{NAME} %{ARCH} %{EVR}"

// installed uses Run, which first waits for a transaction that an earlier agent started.
func (m manager) installed(ctx context.Context) (database, error) {
	out, err := m.Run(ctx, "rpm", "--query", "--all", "--queryformat", queryFormat+" %{SOURCERPM}\n")
	if err != nil {
		return database{}, fmt.Errorf("list the installed packages: %w", err)
	}
	host := database{map[string][]packages.Package{}, map[packages.Package]source{}}
	for line := range strings.Lines(out) {
		if f := strings.Fields(line); len(f) >= 3 {
			p := pkg(f[0], f[1], f[2])
			host.byName[p.Name], host.sources[p] = append(host.byName[p.Name], p), sourceOf(p, f[len(f)-1])
		}
	}
	return host, nil
}

func (d database) has(p packages.Package) bool { return slices.Contains(d.byName[p.Name], p) }

// versions returns the installed versions of a package, oldest first.
func (d database) versions(p packages.Package) []packages.Package {
	all := slices.DeleteFunc(slices.Clone(d.byName[p.Name]), func(q packages.Package) bool { return !alike(p, q) })
	ordering.Sort(all, func(a, b packages.Package) int { return packages.RPM.Compare(a.Version, b.Version) })
	return all
}

func (d database) newest(p packages.Package) (packages.Package, bool) {
	if all := d.versions(p); len(all) > 0 {
		return all[len(all)-1], true
	}
	return packages.Package{}, false
}

// obsoletedBy returns the installed packages that a package in the repositories would replace.
func (d database) obsoletedBy(r record) (pkgs []packages.Package) {
	for _, c := range r.obsoletes {
		for _, p := range d.byName[c.name] {
			if c.includes(p.Version) {
				pkgs = append(pkgs, p)
			}
		}
	}
	return pkgs
}

// simulation is what a dnf command would do.
type simulation struct {
	// replace has the installed versions that are upgraded.
	install, replace, remove []packages.Package
	// obsoletes has the removed packages that another one obsoletes, by its name.
	obsoletes map[string][]packages.Package
}

// obsolete records that the package with a name takes the place of old, if that is removed.
func (s *simulation) obsolete(name string, old packages.Package) {
	if s.obsoletes == nil {
		s.obsoletes = map[string][]packages.Package{}
	}
	if slices.Contains(s.remove, old) {
		s.obsoletes[name] = append(s.obsoletes[name], old)
	}
}

func (m manager) simulate(ctx context.Context, args ...string) (simulation, error) {
	d := m.dialect()
	out, err := m.dnf(ctx, slices.Concat(args, []string{"--cacheonly", "--assumeno"}, d.steps)...)
	if err != nil && !errors.Is(err, errDeclined) {
		return simulation{}, err
	}
	s, err := d.parse(out, err != nil)
	slices.SortFunc(s.install, packages.Package.Compare)
	return s, err
}

// upgradeRow matches a row of "dnf check-update". dnf 4 wraps it after a long field.
var upgradeRow = lazy.Regexp(`(?m)^(\S+)\.(\w+)\s+(\S+-\S+)\s+\S+ *$`)

// candidates returns the newest versions that excludes, version locks and repository priorities allow,
// whether or not they resolve.
func (m manager) candidates(ctx context.Context, options ...string) (pkgs []packages.Package, err error) {
	out, err := m.dnf(ctx, slices.Concat([]string{"check-update", "--cacheonly", "--quiet"}, options)...)
	table, _, more := strings.Cut(out, "Obsoleting ")
	for _, row := range upgradeRow().FindAllStringSubmatch(table, -1) {
		pkgs = append(pkgs, pkg(row[1], row[2], row[3]))
	}
	if len(pkgs) > 0 || more { // dnf then exits with 100
		return pkgs, ctx.Err()
	}
	return nil, err
}

// record is a package in the repositories.
type record struct {
	source         source
	download, size int64 // bytes
	repositories   []string
	obsoletes      []capability
}

// catalog is versions of packages in the repositories.
type catalog map[packages.Package]record

func (c catalog) has(p packages.Package) bool {
	_, ok := c[p]
	return ok
}

// available returns all versions of the packages in the repositories, including the excluded ones.
func (m manager) available(ctx context.Context, pkgs []packages.Package, filters ...string) (catalog, error) {
	args := slices.Concat(m.dialect().unlocked, []string{"repoquery", "--cacheonly", "--quiet", "--queryformat", "%{name} %{arch} %{evr} %{downloadsize} %{installsize} %{repoid} %{sourcerpm}\n%{obsoletes}\n"}, filters)
	for _, p := range pkgs {
		args = append(args, p.Name)
	}
	out, err := m.dnf(ctx, args...)
	all := catalog{}
	var p packages.Package
	for line := range strings.Lines(out) {
		if f := strings.Fields(line); len(f) >= 6 {
			download, _ := strconv.ParseUint(f[3], 10, 50) // an unknown size counts as 0
			size, _ := strconv.ParseUint(f[4], 10, 50)
			p = pkg(f[0], f[1], f[2])
			all[p] = record{sourceOf(p, f[len(f)-1]), int64(download), int64(size), append(all[p].repositories, f[5]), nil}
		} else if r, ok := all[p]; ok {
			r.obsoletes = append(r.obsoletes, capabilities(line)...)
			all[p] = r
		}
	}
	return all, err
}

// fix is an advisory and a package that resolves it.
type fix struct {
	packages.Advisory
	in packages.Package
}

var severities = map[string]string{"critical": "critical", "urgent": "critical", "important": "high", "high": "high", "moderate": "medium", "medium": "medium", "low": "low"}

// severityOf converts a rating of updateinfo, which each vendor spells in its own way.
func severityOf(rating string) string { return severities[strings.ToLower(rating)] }

// oldOf returns the version that a change replaces. Only its file's name records the architecture, which an update may change.
func oldOf(c pkgmgr.Change) packages.Package {
	old := pkg(c.Name, "", c.Old)
	old.Arch = cmp.Or(strings.TrimSuffix(strings.TrimPrefix(c.OldFile, pkgmgr.FileName(old, "")), ".rpm"), c.Arch)
	return old
}

// Replaced implements pkgmgr.Inspector. A package that is installed beside its other versions is never replaced.
func (m manager) Replaced(ctx context.Context, t pkgmgr.Transaction) (replaced []packages.Package, _ error) {
	host, err := m.installed(ctx)
	if err != nil {
		return nil, err
	}
	return host.replaced(t.Changes), nil
}

func (d database) replaced(changes []pkgmgr.Change) (all []packages.Package) {
	for _, c := range changes {
		if now, installed := d.newest(c.Package); installed && !d.has(c.Package) && now.Version != c.Old && c.Old != "" {
			all = append(all, now)
		}
	}
	return all
}
