package apt

import (
	"bytes"
	"context"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// kernelPackage matches what apt calls a versioned kernel package. A meta package has no full version
// in its name. The group is the version that the flavours of one build share, such as 6.1.0-18.
var kernelPackage = lazy.Regexp(`^(?:linux(?:-.*?)?|.*-modules|.*-kernel)-(\d+\.\d+\.\d+(?:-\d+)?)(?:[-+.].*)?$`)

// buildOf returns the kernel build that a package belongs to, or "".
func buildOf(name string) string {
	if match := kernelPackage().FindStringSubmatch(name); match != nil {
		return match[1]
	}
	return ""
}

// imageOf returns the release of the kernel among the files of an installed package, or "".
func (m manager) imageOf(p packages.Package) string {
	for _, name := range []string{p.Name, p.Name + ":" + p.Arch} {
		list, _ := safefile.Bytes(m.Path("var/lib/dpkg/info/"+name+".list"), maxControlFile) // it has one of the two names
		if bytes.Contains(list, []byte("/vmlinu")) {
			return packages.KernelAmong(string(list))
		}
	}
	return ""
}

// findImages sets the Image of the changes that have a kernel under an unusual name. Such a package is new on the
// host, or has had a kernel before. Its checksums name its files, and are read without unpacking the rest.
func (p *preparation) findImages(ctx context.Context, changes []pkgmgr.Change) error {
	for i, c := range changes {
		if c.Kernel() != "" || c.Old != "" && p.imageOf(c.Package) == "" {
			continue
		}
		files, err := p.Ask(ctx, "dpkg-deb", "--info", p.Cache.Path(c.File), "md5sums")
		if err != nil { // checksums are optional
			paths, err := p.shipped(ctx, c.File)
			if err != nil {
				return err
			}
			files = strings.Join(paths, "\n")
		}
		changes[i].Image = packages.KernelAmong(files)
	}
	return nil
}

// releaseOf returns the release of the kernel in an installed package, or "".
func (m manager) releaseOf(p packages.Package) string {
	if release := packages.KernelIn(p); release != "" || buildOf(p.Name) == "" {
		return release
	}
	return m.imageOf(p)
}

// RemoveOldKernels takes the kernel packages among those that apt's autoremove would remove. It
// removes those of one build together, and only if nothing else goes with them.
func (m manager) RemoveOldKernels(ctx context.Context, keep []string) ([]string, error) {
	host, err := m.idle(ctx)
	if err != nil {
		return nil, err
	}
	running, err := m.Running()
	if err != nil {
		return nil, err
	}
	if m, err = m.hiding(ctx, host, nil); err != nil {
		return nil, err
	}
	unused, err := m.simulate(ctx, "autoremove")
	if err != nil {
		return nil, err
	}
	var ids, releases []string
	for _, build := range m.oldBuilds(host, unused.remove, append(slices.Clone(keep), running)) {
		s, err := m.simulate(ctx, slices.Concat([]string{"remove"}, ids, build)...)
		if err != nil {
			return nil, err
		}
		if len(s.install) == 0 && len(s.remove) == len(ids)+len(build) {
			ids = append(ids, build...)
		}
	}
	if len(ids) == 0 {
		return nil, nil
	}
	if err := m.mergeJournal(ctx); err != nil {
		return nil, err
	}
	for _, id := range ids {
		if release := m.releaseOf(host[id].Package); release != "" {
			releases = append(releases, release)
		}
	}
	// The host is in rotation, so apt must not configure anything else.
	if _, err := m.change(ctx, slices.Concat([]string{"remove", "--yes"}, onlyOwn, ids)...); err != nil {
		return nil, withOutput(err)
	}
	slices.Sort(releases)
	return slices.Compact(releases), nil
}

// oldBuilds returns the ids of the unused kernel packages, grouped by build. A build stays whole if it
// has a kept release, the newest image, a held package or an image that is in use.
func (m manager) oldBuilds(host database, unused, keep []string) (builds [][]string) {
	stays, newest := map[string]bool{"": true}, ""
	for _, id := range host.present() {
		release := m.releaseOf(host[id].Package)
		if host[id].held || release != "" && !slices.Contains(unused, id) {
			stays[buildOf(host[id].Name)] = true
		}
		if release != "" && (newest == "" || kernel.Later(release, newest)) {
			newest = release
		}
	}
	for _, release := range append(keep, newest) {
		stays[buildOf("linux-image-"+release)] = true
	}
	var pkgs []packages.Package
	for _, id := range slices.Sorted(slices.Values(unused)) {
		if !stays[buildOf(host[id].Name)] {
			pkgs = append(pkgs, host[id].Package)
		}
	}
	for _, group := range pkgmgr.BySource(pkgs, func(p packages.Package) string { return buildOf(p.Name) }) {
		builds = append(builds, each(group, idOf))
	}
	return builds
}
