package vendorpatch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"html"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/host/pkgmgr/dnf"
	"github.com/afloat-project/afloat/internal/model/vendors"
)

// rpmPatch is the installed package of a vendor that ships one cumulative RPM for each kernel.
// Its version and release are the level.
type rpmPatch struct {
	name, level string
	files       []string // its kernel modules
	// mixed is set if several versions are installed, as after a crash in the package's script.
	mixed bool
}

func moduleName(file string) string {
	name, _, _ := strings.Cut(path.Base(file), ".ko")
	return strings.ReplaceAll(name, "-", "_")
}

var moduleFile = lazy.Regexp(`^/.*\.ko(\.(xz|zst|gz))?$`)

// installed returns a package without a level if it is not installed.
func (h *Host) installed(ctx context.Context, name string) (rpmPatch, error) {
	p := rpmPatch{name: name}
	out, err := h.Run(ctx, "rpm", "--query", "--queryformat", `level %{VERSION}-%{RELEASE}\n[%{FILENAMES}\n]`, name)
	if strings.Contains(out, name+" is not installed") {
		return p, nil
	}
	for _, line := range strings.Split(out, "\n") {
		if level, ok := strings.CutPrefix(line, "level "); ok {
			p.level, p.mixed = level, p.level != ""
		} else if moduleFile().MatchString(line) {
			p.files = append(p.files, line)
		}
	}
	return p, err
}

// differs returns the package's files that are not enabled, and the enabled patches that are not the package's.
func (p rpmPatch) differs(enabled []string) (missing, extra []string) {
	extra = slices.Clone(enabled)
	for _, file := range p.files {
		if i := slices.Index(extra, moduleName(file)); i >= 0 {
			extra = slices.Delete(extra, i, i+1)
		} else {
			missing = append(missing, file)
		}
	}
	return missing, extra
}

// rpmLevel returns the package's level if the kernel runs exactly its modules, and "" if it runs none.
func (h *Host) rpmLevel(ctx context.Context, name string, enabled []string) (string, error) {
	if len(enabled) == 0 {
		return "", nil
	}
	p, err := h.installed(ctx, name)
	switch missing, extra := p.differs(enabled); {
	case err != nil:
		return "", err
	case p.mixed:
		return "", fmt.Errorf("several versions of %s are installed", name)
	case len(extra) > 0:
		return "", fmt.Errorf("live patch %s is not part of an installed package %s", extra[0], name)
	case len(missing) > 0:
		return "", fmt.Errorf("%s of package %s is not loaded", path.Base(missing[0]), name)
	}
	return p.level, nil
}

// rpmInstall brings the package to a level from its saved file or else with install, or removes it if the level is "".
func (h *Host) rpmInstall(ctx context.Context, name, level string, install func() (string, error)) (rpmPatch, error) {
	p, err := h.installed(ctx, name)
	if err != nil || p.level == level && !p.mixed {
		return p, err
	}
	var failed error
	if level == "" || p.mixed { // unlike dnf and zypper, rpm removes nothing else
		_, failed = h.Run(ctx, "rpm", "--erase", "--allmatches", name)
	}
	saved := h.hasPackage(level)
	if saved { // dnf, zypper and their plugins would contact the vendor
		_, failed = h.Run(ctx, "rpm", "--upgrade", "--oldpackage", h.savedPackage(level))
	}
	if level != "" && (!saved || failed != nil) {
		_, failed = install()
	}
	if p, err = h.installed(ctx, name); err == nil && (p.level != level || p.mixed) {
		err = cmp.Or(failed, fmt.Errorf("the installed version of %s is %q, expected %q", name, p.level, level))
	}
	return p, err
}

// rpmLoad makes the kernel match a package. The packages' scripts do not: they load nothing on a
// downgrade, and unload nothing on removal.
func (h *Host) rpmLoad(ctx context.Context, vendor vendors.Name, p rpmPatch, load func(file string) error) error {
	l, err := h.loaded()
	missing, _ := p.differs(l.of(vendor))
	if l.busy && len(missing) > 0 { // the kernel loads nothing while another patch is stuck
		err = h.disableOthers(ctx, vendor, p)
	}
	for _, file := range missing {
		err = cmp.Or(err, load(file))
	}
	if err != nil {
		return err
	}
	return h.disableOthers(ctx, vendor, p)
}

// disableOthers disables the vendor's patches that are not a package's. It uses sysfs, because Red Hat's
// "kpatch unload" waits for an answer.
func (h *Host) disableOthers(ctx context.Context, vendor vendors.Name, p rpmPatch) error {
	for {
		l, _ := h.settled(ctx) // disabling also reverses a stuck transition, and Set reports a failure to look
		_, extra := p.differs(l.of(vendor))
		if len(extra) == 0 {
			return nil
		}
		if err := cmp.Or(ctx.Err(), h.Kernel.SetEnabled(extra[len(extra)-1], false)); err != nil {
			return err
		}
	}
}

// kpatch drives the live patches of Red Hat and Amazon.
type kpatch struct{ *Host }

var (
	releaseNumbers = lazy.Regexp(`^[0-9.]+-[0-9]+(\.[0-9]+)*`)
	// emptyLevel matches the packages without a module, which only subscribe a host.
	emptyLevel = lazy.Regexp(`^(0|1\.0)-0(\.|$)`)
	// vendorsOwn matches the modules of Red Hat and Amazon, as opposed to those that an administrator built.
	vendorsOwn = lazy.Regexp(`^(kpatch(_[0-9]+){5,}$|livepatch_CVE_)`)
	// changelogCVEs matches Red Hat's list at the end of a line. The text before it may mention other CVEs.
	changelogCVEs = lazy.Regexp(`\{[^{}]*\}`)
)

func (k kpatch) packageName() (string, error) {
	release, err := k.Options.Running()
	numbers := releaseNumbers().FindString(release)
	if strings.Contains(release, ".amzn") {
		return "kernel-livepatch-" + numbers, err
	}
	return "kpatch-patch-" + strings.ReplaceAll(numbers, ".", "_"), err
}

func (k kpatch) running(ctx context.Context, l loaded) (string, vendors.CVEs, error) {
	name, err := k.packageName()
	if err != nil {
		return "", "", err
	}
	enabled := l.of(vendors.Kpatch)
	level, err := k.rpmLevel(ctx, name, enabled)
	if level == "" {
		return "", "", err
	}
	changelog, err := k.Run(ctx, "rpm", "--query", "--changelog", name)
	// Amazon names each module after its CVE.
	return level, vendors.FindCVEs(strings.Join(append(changelogCVEs().FindAllString(changelog, -1), enabled...), " ")), err
}

func (k kpatch) offered(ctx context.Context) ([]string, error) {
	name, err := k.packageName()
	if err != nil {
		return nil, err
	}
	query := func(args ...string) ([]string, error) {
		out, err := dnf.Run(ctx, k.Options, append([]string{"repoquery", "--quiet", "--setopt=*.skip_if_unavailable=False", "--queryformat", `%{version}-%{release}\n`}, args...)...)
		return strings.Fields(out), err
	}
	levels, err := query("--refresh", name)
	if err == nil && len(levels) == 0 { // dnf also succeeds on a host whose subscription gives it no repositories
		if kernels, err := query("kernel", "kernel[0-9]*"); len(kernels) == 0 {
			return nil, cmp.Or(err, errors.New("no enabled repository has a kernel; check the host's subscription and repositories"))
		}
	}
	return slices.DeleteFunc(levels, emptyLevel().MatchString), err
}

func (k kpatch) save(ctx context.Context) error {
	name, err := k.packageName()
	if err != nil {
		return err
	}
	return k.savePackage(ctx, name, func(level, dir string) (string, error) { // unlike "dnf download", a reinstall checks the signature
		return dnf.Run(ctx, k.Options, "reinstall", "--assumeyes", "--downloadonly", "--destdir="+dir, name+"-"+level)
	})
}

func (k kpatch) set(ctx context.Context, level string) error {
	name, err := k.packageName()
	if err != nil {
		return err
	}
	p, err := k.install(ctx, name, level)
	if err == nil {
		err = k.persist(ctx, p)
	}
	if level == "" { // a harmful patch leaves the kernel even if its package stays
		return cmp.Or(k.disableOthers(ctx, vendors.Kpatch, rpmPatch{}), err)
	}
	if err != nil {
		return err
	}
	return k.rpmLoad(ctx, vendors.Kpatch, p, func(file string) error {
		_, err := k.Run(ctx, "kpatch", "load", file)
		return err
	})
}

// install brings the package to a level. For none, a host that had the empty package gets it back if it can.
func (k kpatch) install(ctx context.Context, name, level string) (rpmPatch, error) {
	to := func(level string) (rpmPatch, error) {
		return k.rpmInstall(ctx, name, level, func() (string, error) {
			return dnf.Run(ctx, k.Options, "install", "--assumeyes", "--setopt=install_weak_deps=False", name+"-"+level)
		})
	}
	if p, _ := k.installed(ctx, name); emptyLevel().MatchString(p.level) {
		k.remember("kpatch-empty", p.level)
	}
	if empty := k.recall("kpatch-empty"); level == "" && empty != "" {
		if p, err := to(empty); err == nil {
			return p, nil
		}
	}
	return to(level)
}

// persist makes the package's modules the only ones of the vendor that a boot loads. A crash in the
// package's script can leave the copy of a module behind that rpm does not know of.
func (k kpatch) persist(ctx context.Context, p rpmPatch) error {
	release, err := k.Options.Running()
	copies, _ := filepath.Glob(k.Path("var/lib/kpatch/" + release + "/*.ko")) // a release has no wildcards
	var names []string
	for _, file := range copies {
		name := moduleName(file)
		if names = append(names, name); err == nil && vendorsOwn().MatchString(name) && !slices.ContainsFunc(p.files, func(f string) bool { return moduleName(f) == name }) {
			_, err = k.Run(ctx, "rm", "-f", file)
		}
	}
	missing, _ := p.differs(names)
	for _, file := range missing {
		if err == nil {
			_, err = k.Run(ctx, "kpatch", "install", file)
		}
	}
	return err
}

func (k kpatch) autoUpdate(ctx context.Context) string {
	return strings.Join(dnf.New(k.Options).OtherUpdaters(ctx), ", ")
}

func (kpatch) guard() (string, string) { return unitGuard("kpatch.service") }

// suse drives SUSE's kernel live patches.
type suse struct{ *Host }

var (
	// klpCVEs matches a module's name, and the CVEs among the indented lines below it.
	klpCVEs  = lazy.Regexp(`(?m)^(\S+)\n(?:[ \t].*\n)*?[ \t]+CVE:(.*)`)
	editions = lazy.Regexp(`<solvable [^>]*edition="([^"]+)"[^>]*`)
	xmlError = lazy.Regexp(`<message type="error">([^<]+)`)
)

// zypper runs it, and waits up to three minutes for its lock. By default, even a search fails at once.
func (s suse) zypper(ctx context.Context, args ...string) (string, error) {
	out, err := s.Run(ctx, "env", append([]string{"ZYPP_LOCK_TIMEOUT=180", "zypper", "--non-interactive"}, args...)...)
	if err == nil {
		return out, nil
	}
	if m := xmlError().FindStringSubmatch(out); m != nil {
		return out, fmt.Errorf("zypper: %.400s", strings.Join(strings.Fields(html.UnescapeString(m[1])), " "))
	}
	return out, fmt.Errorf("zypper: %w", cmp.Or(errors.Unwrap(err), err)) // Run has named env as the program
}

func (s suse) packageName() (string, error) {
	release, err := s.Options.Running()
	return "kernel-livepatch-" + strings.ReplaceAll(release, ".", "_"), err
}

func (s suse) running(ctx context.Context, l loaded) (string, vendors.CVEs, error) {
	name, err := s.packageName()
	if err != nil {
		return "", "", err
	}
	level, err := s.rpmLevel(ctx, name, l.of(vendors.SUSE))
	if level == "" {
		return "", "", err
	}
	out, err := s.Run(ctx, "klp", "-v", "patches")
	fixes := ""
	for _, m := range klpCVEs().FindAllStringSubmatch(out, -1) {
		if slices.Contains(l.patches, m[1]) { // klp also lists replaced patches
			fixes += m[2] + "\n"
		}
	}
	return level, vendors.FindCVEs(fixes), err
}

func (s suse) offered(ctx context.Context) (levels []string, err error) {
	name, err := s.packageName()
	if err != nil {
		return nil, err
	}
	out, err := s.zypper(ctx, "--xmlout", "search", "--details", "--match-exact", "--type", "package", name)
	if strings.Contains(out, "No matching items found") {
		return nil, nil
	}
	for _, m := range editions().FindAllStringSubmatch(out, -1) {
		if !strings.Contains(m[0], `repository="(System Packages)"`) { // installed, but in no repository
			levels = append(levels, m[1])
		}
	}
	return levels, err
}

func (s suse) save(ctx context.Context) error {
	name, err := s.packageName()
	if err != nil {
		return err
	}
	return s.savePackage(ctx, name, func(level, dir string) (string, error) {
		return s.zypper(ctx, "--pkg-cache-dir", dir, "download", name+"="+level)
	})
}

func (s suse) set(ctx context.Context, level string) error {
	name, err := s.packageName()
	if err != nil {
		return err
	}
	p, err := s.rpmInstall(ctx, name, level, func() (string, error) {
		return s.zypper(ctx, "install", "--oldpackage", "--no-recommends", name+"="+level)
	})
	if level == "" {
		return cmp.Or(s.disableOthers(ctx, vendors.SUSE, rpmPatch{}), err)
	}
	if err != nil {
		return err
	}
	return s.rpmLoad(ctx, vendors.SUSE, p, func(file string) error {
		_, _ = s.Run(ctx, "rmmod", moduleName(file)) // a replaced patch leaves its module behind
		_, err := s.Run(ctx, "insmod", file)
		return err
	})
}

func (s suse) autoUpdate(ctx context.Context) string {
	if s.Enabled(ctx, "os-update.timer") {
		return "os-update.timer"
	}
	return ""
}

// guard has no file: SUSE loads the patch from the initrd.
func (suse) guard() (string, string) { return "", "" }
