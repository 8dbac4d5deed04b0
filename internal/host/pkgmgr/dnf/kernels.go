package dnf

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// RemoveOldKernels removes the oldest kernels of each flavour until one more fits in installonly_limit.
func (m manager) RemoveOldKernels(ctx context.Context, keep []string) (removed []string, err error) {
	host, err := m.idle(ctx)
	if err != nil {
		return nil, err
	}
	running, err := m.Running()
	if err != nil {
		return nil, err
	}
	limit, err := m.kernelLimit(ctx)
	if err != nil || limit == 0 {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(host.byName)) {
		images := slices.DeleteFunc(host.versions(pkg(name, "noarch", "")), func(p packages.Package) bool { return host.release(p) == "" })
		count := len(images)
		for _, image := range images[:max(0, count-1)] {
			release := host.release(image)
			if count < limit || release == running || slices.Contains(keep, release) {
				continue
			}
			gone, err := m.removeKernel(ctx, host, image)
			if err != nil {
				return removed, withOutput(fmt.Errorf("remove kernel %s: %w", release, err))
			}
			if gone {
				removed, count = append(removed, release), count-1
			}
		}
	}
	return removed, nil
}

var limitSetting = lazy.Regexp(`(?m)^installonly_limit[ \t]*=[ \t]*(\S*)`)

// kernelLimit returns installonly_limit, or 0 if there is none.
func (m manager) kernelLimit(ctx context.Context) (int, error) {
	settings, err := m.dialect().settings(ctx, m)
	limit := 3 // dnf's default
	for _, setting := range limitSetting().FindAllStringSubmatch(settings, -1) {
		limit, _ = strconv.Atoi(setting[1]) // dnf also takes "<off>" and other text for 0
	}
	return max(0, limit), err
}

// findImages sets the Image of the new packages that have a kernel under an unusual name.
func (m manager) findImages(ctx context.Context, changes []pkgmgr.Change) error {
	for i, c := range changes {
		if c.Kernel() != "" || c.Old != "" {
			continue
		}
		files, err := m.Ask(ctx, "rpm", "--query", "--nosignature", "--list", "--package", m.Cache.Path(c.File))
		if err != nil {
			return fmt.Errorf("read %s: %w", c.File, err)
		}
		changes[i].Image = packages.KernelAmong(files)
	}
	return nil
}

// release returns the release of the kernel image in an installed package, or "".
func (d database) release(p packages.Package) string {
	if core := pkg("kernel-core", p.Arch, p.Version); p.Name == "kernel" && len(d.byName[core.Name]) == 0 { // as on Amazon Linux
		p = core
	}
	return boot.ReleaseIn(p)
}

// ofOneKernel matches the packages that are useless without the kernel that they require.
var ofOneKernel = lazy.Regexp(`^(kernel[0-9.]*($|-)|kmod-|kpatch-patch-)`)

// removeKernel removes an image with its other packages, and reports whether it did.
// It keeps a kernel that is locked or excluded, or that other software requires.
func (m manager) removeKernel(ctx context.Context, host database, image packages.Package) (bool, error) {
	parts := host.partsOf(image)
	remove := slices.Concat([]string{"remove"}, nevras(parts), offline)
	s, err := m.simulate(ctx, remove...)
	if err != nil && !unresolvable(err) {
		return false, err
	}
	if !slices.Contains(s.remove, image) || slices.ContainsFunc(s.remove, func(p packages.Package) bool {
		return !ofOneKernel().MatchString(p.Name) || m.lockedAt(p) || p != image && host.release(p) != ""
	}) {
		return false, nil
	}
	out, err := m.dnf(ctx, append(remove, "--assumeyes")...)
	if err != nil && !m.passOverRemovalScripts(pkgmgr.OutputOf(err)) {
		return false, err
	}
	out = cmp.Or(pkgmgr.OutputOf(err), out)
	if host, err = m.installed(ctx); err == nil && host.has(image) {
		err = pkgmgr.Failed(fmt.Errorf("dnf did not remove %s; see %s", nevra(image), m.dialect().log), out)
	}
	return err == nil, err
}

// partsOf returns an image, and the packages of its flavour and version that are installed beside a newer version.
// That leaves out those that only exist once, such as kernel-headers.
func (d database) partsOf(image packages.Package) (parts []packages.Package) {
	flavour := strings.TrimSuffix(image.Name, "-core")
	for _, name := range slices.Sorted(maps.Keys(d.byName)) {
		p := pkg(name, image.Arch, image.Version)
		own := name == flavour || name == image.Name || strings.HasPrefix(name, flavour+"-modules") || name == flavour+"-devel" || strings.HasPrefix(name, flavour+"-uki-")
		if newest, _ := d.newest(p); own && d.has(p) && newest != p {
			parts = append(parts, p)
		}
	}
	return parts
}

// lockedAt reports whether a version lock names this version of a package.
func (m manager) lockedAt(p packages.Package) bool {
	d := m.dialect()
	list, _ := safefile.Bytes(m.Path(d.lockFile), input.MaxSettings) // absent without any lock
	return regexp.MustCompile(fmt.Sprintf(d.lockedVersion, regexp.QuoteMeta(p.Name), regexp.QuoteMeta(withoutEpoch(p.Version)))).Match(list)
}
