package dnf

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
)

// kernels installs the kernel that a reboot names. It replaces no package, so it needs no cache and no undo.
type kernels struct{ manager }

// Kernels returns the source of kernels of a host such as RHEL.
func Kernels(o pkgmgr.Options) boot.Packages { return kernels{manager{o}} }

// uname is what the package of a kernel provides, by its release.
const uname = "kernel-uname-r"

// respell replaces a character in the variant of a release. An RPM version cannot have a further
// dash, so the kernel 5.14.0-503.el9.aarch64+64k-debug is provided as ...+64k_debug.
func respell(release, from, to string) string {
	at := strings.IndexByte(release+"+", '+')
	return release[:at] + strings.ReplaceAll(release[at:], from, to)
}

// Find looks among what is installed, then in the repositories. A kernel is of the running
// one's flavour if a package of the same name brings it.
func (k kernels) Find(ctx context.Context, name, running string) (boot.Package, error) {
	have, err := k.images(ctx)
	if err != nil {
		return boot.Package{}, err
	}
	at := slices.IndexFunc(have, func(p boot.Package) bool { return p.Release == running })
	if at < 0 {
		return boot.Package{}, fmt.Errorf("the running kernel %s does not belong to any installed package", running)
	}
	core := have[at].Name
	for _, p := range have {
		if p.Name == core && (p.Release == name || p.Version == name) {
			return p, nil
		}
	}
	p, err := k.offered(ctx, core, name)
	if err != nil {
		return boot.Package{}, err
	}
	p.With, err = k.parts(ctx, core, running)
	return p, err
}

func (k kernels) Missing(ctx context.Context, release, running string) (boot.Package, error) {
	have, err := k.images(ctx)
	at := slices.IndexFunc(have, func(p boot.Package) bool { return p.Release == release })
	if err != nil || at < 0 {
		return boot.Package{}, err
	}
	p := have[at]
	want, err := k.parts(ctx, p.Name, running)
	if err != nil {
		return boot.Package{}, err
	}
	has, err := k.parts(ctx, p.Name, release)
	p.With = slices.DeleteFunc(want, func(name string) bool { return slices.Contains(has, name) || !strings.Contains(name, "-modules") })
	return p, err
}

// images returns the kernels that packages of this host have brought.
func (k kernels) images(ctx context.Context) ([]boot.Package, error) {
	out, err := k.Ask(ctx, "rpm", "-q", "--whatprovides", uname, "--qf", "[%{=NAME} %{=VERSION}-%{=RELEASE} %{PROVIDENAME} %{PROVIDEVERSION}\n]")
	if err != nil {
		return nil, fmt.Errorf("list installed packages: %w", err)
	}
	var have []boot.Package
	for line := range strings.Lines(out) {
		if f := strings.Fields(line); len(f) == 4 && f[2] == uname && !strings.Contains(f[0], "-uki-") { // GRUB does not boot a unified image
			have = append(have, boot.Package{Name: f[0], Version: f[1], Release: respell(f[3], "_", "-"), Installed: true})
		}
	}
	return have, nil
}

// offered finds a kernel in the repositories, by its release or its package's version. dnf also
// matches patterns and partial versions, by which the kernel would not be recognized once it runs.
func (k kernels) offered(ctx context.Context, core, name string) (boot.Package, error) {
	stale := k.Refresh(ctx) // the other repositories may have it
	for _, what := range [][]string{{"--whatprovides", uname + " = " + respell(name, "-", "_")}, {core + "-" + name}} {
		out, err := k.dnf(ctx, append([]string{"repoquery", "--quiet", "--qf", "%{name} %{version}-%{release}\n"}, what...)...)
		if err != nil {
			return boot.Package{}, searchFailed(name, err)
		}
		for line := range strings.Lines(out) {
			if f := strings.Fields(line); len(f) == 2 && f[0] == core {
				if p, err := k.released(ctx, boot.Package{Name: core, Version: f[1]}); err != nil || name == p.Version || name == p.Release {
					return p, err
				}
			}
		}
	}
	if stale != nil {
		return boot.Package{}, searchFailed(name, stale)
	}
	return boot.Package{}, fmt.Errorf("kernel %s was not found as package %s in the host's dnf repositories; check with \"dnf list --showduplicates %s\"", name, core, core)
}

// searchFailed returns a temporary error, whatever the cause.
func searchFailed(name string, err error) error {
	return boot.ForNow(fmt.Errorf("search the repositories for kernel %s: %w", name, err))
}

// released adds to a package the release of its kernel.
func (k kernels) released(ctx context.Context, p boot.Package) (boot.Package, error) {
	out, err := k.dnf(ctx, "repoquery", "--quiet", "--provides", p.Name+"-"+p.Version)
	if err != nil {
		return boot.Package{}, searchFailed(p.Version, err)
	}
	for line := range strings.Lines(out) {
		if release, ok := strings.CutPrefix(strings.TrimSpace(line), uname+" = "); ok {
			p.Release = respell(release, "_", "-")
			return p, nil
		}
	}
	return boot.Package{}, fmt.Errorf("the kernel release of package %s-%s is unknown: it does not provide %s", p.Name, p.Version, uname)
}

// parts are the other packages that the running kernel came in: its drivers, mostly. kernel-modules-core
// is left out: kernels before RHEL 9.2 have none, and the later kernel-core requires its own. So are
// the -matched metapackages, which would have to be downgraded to boot an older kernel.
func (k kernels) parts(ctx context.Context, core, running string) ([]string, error) {
	all, err := k.Ask(ctx, "rpm", "-qa", "kernel*", "--qf", "%{NAME} %{VERSION}-%{RELEASE}.%{ARCH}\n")
	if err != nil {
		return nil, fmt.Errorf("list installed packages: %w", err)
	}
	whole, _, _ := strings.Cut(running, "+")
	base := strings.TrimSuffix(core, "-core")
	var parts []string
	for line := range strings.Lines(all) {
		f := strings.Fields(line)
		if len(f) == 2 && f[1] == whole && f[0] != core && f[0] != base+"-modules-core" && !strings.HasSuffix(f[0], "-matched") &&
			(f[0] == base || f[0] == base+"-devel" || strings.HasPrefix(f[0], base+"-modules")) {
			parts = append(parts, f[0])
		}
	}
	slices.Sort(parts)
	return parts, nil
}

// Sound returns nil, because rpm has no half-installed state.
func (kernels) Sound(context.Context) error { return nil }

// Check has dnf get the packages and try all of it but the writing.
func (k kernels) Check(ctx context.Context, p boot.Package) error {
	return k.installWith(ctx, p, "--setopt=tsflags=test")
}

func (k kernels) Install(ctx context.Context, p boot.Package) error { return k.installWith(ctx, p) }

func (k kernels) installWith(ctx context.Context, p boot.Package, more ...string) error {
	args := slices.Concat([]string{"install", "--assumeyes", "--quiet"}, more, k.withoutAdditions(ctx))
	for _, name := range append([]string{p.Name}, p.With...) {
		args = append(args, name+"-"+p.Version)
	}
	if err := k.AwaitUnlocked(ctx, k.LockWait, locks...); err != nil {
		return err
	}
	_, err := Run(ctx, k.Options, args...) // the host's installonly_limit applies, because nothing else removes these kernels
	if err == nil {
		return nil
	}
	if fetchError().MatchString(err.Error()) { // the metadata is fresh, so the mirror is incomplete
		err = boot.ForNow(err)
	}
	return fmt.Errorf("install %s %s: %w", p.Name, p.Version, err)
}

func (kernels) Cleanup() string { return "\"dnf remove --oldinstallonly\"" }
