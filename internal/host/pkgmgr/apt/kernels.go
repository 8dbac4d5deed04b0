package apt

import (
	"context"
	"regexp"
	"slices"

	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// kernelPackage matches what apt calls a versioned kernel package. A meta package has no full version
// in its name. The group is the version that the flavours of one build share, such as 6.1.0-18.
var kernelPackage = regexp.MustCompile(`^(?:linux(?:-.*?)?|.*-modules|.*-kernel)-(\d+\.\d+\.\d+(?:-\d+)?)(?:[-+.].*)?$`)

// buildOf returns the kernel build that a package belongs to, or "".
func buildOf(name string) string {
	if match := kernelPackage.FindStringSubmatch(name); match != nil {
		return match[1]
	}
	return ""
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
	var ids []string
	for _, build := range oldBuilds(host, unused.remove, append(slices.Clone(keep), running)) {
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
	// The host is in rotation, so apt must not configure anything else.
	if _, err := m.change(ctx, slices.Concat([]string{"remove", "--yes"}, onlyOwn, ids)...); err != nil {
		return nil, withOutput(err)
	}
	var releases []string
	for _, id := range ids {
		if release := boot.ReleaseIn(host[id].Package); release != "" {
			releases = append(releases, release)
		}
	}
	slices.Sort(releases)
	return slices.Compact(releases), nil
}

// oldBuilds returns the ids of the unused kernel packages, grouped by build. A build stays whole if it
// has a kept release, the newest image, a held package or an image that is in use.
func oldBuilds(host database, unused, keep []string) (builds [][]string) {
	stays, newest := map[string]bool{"": true}, ""
	for _, id := range host.present() {
		release := boot.ReleaseIn(host[id].Package)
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
