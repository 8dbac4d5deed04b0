package boot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/model/kernel"
)

// Packages is a distribution's way to get a kernel. The drivers in pkgmgr implement it.
type Packages interface {
	// Find is the package of a kernel, by its release or the package's version, for a
	// host that runs a given release. It is of the same flavour.
	Find(ctx context.Context, name, running string) (Package, error)
	// Missing returns an installed kernel with the driver packages that it lacks and the running one has.
	// With is empty if it lacks none.
	Missing(ctx context.Context, release, running string) (Package, error)
	// Sound says that packages of the host are half installed, nil if none is.
	Sound(ctx context.Context) error
	// Check says what would keep a package from being installed, nil for nothing.
	Check(ctx context.Context, p Package) error
	// Install is safe to repeat.
	Install(ctx context.Context, p Package) error
	// Cleanup is the command that removes kernels which are not used any more.
	Cleanup() string
}

// Package is one kernel, on the host or in an archive.
type Package struct {
	Name, Version, Release string
	With                   []string // further packages of the same kernel
	Installed              bool
}

// Kernels are those that a host has and can get, and the way to boot one of them.
type Kernels struct {
	Loader
	Packages Packages // nil without a supported package manager
	Root     string   // where the host's files are: "/"
	Run      Runner
	Ask      Runner // starts a program inside the agent's sandbox, which is quicker; may be nil
}

// OfThisHost is what this host boots its kernels by and gets them from. It needs systemd, and
// the boot loader or its set-up may be missing: see Able.
func OfThisHost(packages Packages) *Kernels {
	return &Kernels{Loader: LoaderOf("/", BySystemd), Packages: packages, Root: "/", Run: BySystemd, Ask: Here}
}

// Prepare makes sure that a kernel can be booted once, and gets it if the host does not
// have it. It is named by its release or by its package's version; "" is what the
// host boots by default. What is in the way is found before anything is changed; an
// error that wraps ErrForNow goes by itself. The kernel that runs stays the default.
func (k *Kernels) Prepare(ctx context.Context, name string, running kernel.ID) (release string, err error) {
	if strings.Contains(name, "/") {
		return "", fmt.Errorf("invalid kernel name %q", name)
	}
	if err := k.canFallBack(running.Release); err != nil {
		return "", err
	}
	switch {
	case name == "":
		if release, err = k.Default(); err != nil {
			return "", err
		}
		if release == "" {
			return "", errors.New("the boot loader's default entry is not an installed kernel; name the kernel in the policy")
		}
	case running.Named(name):
		release = running.Release
	case k.image(name):
		release = name
	case k.Packages == nil:
		return "", fmt.Errorf("kernel %s is not installed, and the host has neither apt nor dnf; install it manually", name)
	default:
		if release, err = k.get(ctx, name, running); err != nil {
			return "", err
		}
	}
	if err := cmp.Or(k.sound(ctx), k.bootable(release, running.Release)); err != nil {
		return "", err
	}
	if err := k.Writable(ctx, release, running.Release); err != nil {
		return "", err
	}
	if err := k.complete(ctx, release, running.Release); err != nil {
		return "", err
	}
	return release, nil
}

// Confirm repeats the checks of a Prepare that returned release for name, without starting a program.
// It is enough while no package has changed. It leaves out Writable, because Once finds the same faults.
func (k *Kernels) Confirm(name, release string, running kernel.ID) error {
	if name == "" {
		if now, err := k.Default(); err != nil || now != release {
			return cmp.Or(err, fmt.Errorf("kernel %s is no longer the default", release))
		}
	}
	return cmp.Or(k.canFallBack(running.Release), k.bootable(release, running.Release))
}

// canFallBack returns why the boot loader would not return to the running kernel after a failed boot, or nil.
func (k *Kernels) canFallBack(running string) error {
	if err := k.Able(); err != nil {
		return err
	}
	if err := k.Has(running); err != nil {
		return fmt.Errorf("no fallback kernel: %w", err)
	}
	return nil
}

// bootable returns which file or menu entry a kernel lacks, or nil.
func (k *Kernels) bootable(release, running string) error {
	return cmp.Or(k.lacks(release), k.unbuilt(release, running), k.Check(release))
}

// complete installs the driver packages that a kernel lacks because only its image was installed.
func (k *Kernels) complete(ctx context.Context, release, running string) error {
	if k.Packages == nil || release == running {
		return nil
	}
	p, err := k.Packages.Missing(ctx, release, running)
	if err != nil || len(p.With) == 0 {
		return err
	}
	if err := k.Packages.Check(ctx, p); err != nil {
		return err
	}
	return k.Packages.Install(ctx, p)
}

// sound says that packages are half installed, nil if they are not: a host may not come back from a
// reboot in the middle of an update.
func (k *Kernels) sound(ctx context.Context) error {
	if k.Packages == nil {
		return nil
	}
	return k.Packages.Sound(ctx)
}

// get installs a kernel's package.
func (k *Kernels) get(ctx context.Context, name string, running kernel.ID) (string, error) {
	p, err := k.Packages.Find(ctx, name, running.Release)
	if err != nil || p.Installed {
		return p.Release, err
	}
	if p.Release == running.Release {
		return "", fmt.Errorf("installing %s %s would overwrite the running kernel %s and leave no fallback; boot another kernel first, or install the package manually",
			p.Name, p.Version, running.Release)
	}
	if err := k.Packages.Check(ctx, p); err != nil {
		return "", err
	}
	if err := k.room(p.Release, running.Release); err != nil {
		return "", err
	}
	// Whatever installs a kernel puts it first in the menu.
	if err := k.Pin(ctx, running.Release); err != nil {
		return "", err
	}
	// RHEL makes each new kernel the default, even if its installation then fails or is cancelled.
	err = k.Packages.Install(ctx, p)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	return p.Release, cmp.Or(err, k.Pin(ctx, running.Release))
}

func (k *Kernels) boot(name string) string { return filepath.Join(k.Root, "boot", name) }

// image says that a kernel is there, in one of the two places where distributions put them.
func (k *Kernels) image(release string) bool {
	return size(k.boot("vmlinuz-"+release)) > 0 || size(filepath.Join(k.modules(release), "vmlinuz")) > 0
}

func (k *Kernels) modules(release string) string {
	return filepath.Join(k.Root, "lib/modules", release)
}

// lacks says which part of a kernel is not there, nil if it is whole.
func (k *Kernels) lacks(release string) error {
	if !k.image(release) {
		return fmt.Errorf("kernel %s is not installed: /boot has no vmlinuz-%s", release, release)
	}
	if size(filepath.Join(k.modules(release), "modules.dep")) == 0 {
		return fmt.Errorf("kernel %s has no modules; run \"depmod %s\" or reinstall its package", release, release)
	}
	return nil
}

func noInitrd(release string) error {
	return fmt.Errorf("kernel %s has no initrd and could not mount its root file system; run \"update-initramfs -c -k %s\" or \"dracut --kver %s\"", release, release, release)
}

// size of a file in bytes, 0 if it cannot be seen.
func size(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return info.Size()
}

// room says that another kernel does not fit where the loader reads them, nil if it does.
func (k *Kernels) room(release, running string) error {
	files := append(k.Files(running), k.boot("System.map-"+running), k.boot("config-"+running))
	var need int64
	for _, file := range files {
		need += size(file)
	}
	need += need / 10
	dir := filepath.Dir(files[0])
	var at unix.Statfs_t
	if err := unix.Statfs(dir, &at); err != nil {
		return fmt.Errorf("check free space in %s: %w", dir, err)
	}
	if free := int64(at.Bavail) * at.Bsize; free < need {
		return fmt.Errorf("%s has %d MB free, but kernel %s needs %d MB; remove old kernels with %s",
			dir, free>>20, release, need>>20, k.Packages.Cleanup())
	}
	return nil
}

// unbuilt names modules from outside of the kernel that the one which runs has, mostly by
// DKMS, and another has not.
func (k *Kernels) unbuilt(release, running string) error {
	have, err := k.outside(running)
	if err != nil {
		return err
	}
	new, err := k.outside(release)
	if err != nil {
		return err
	}
	missing := slices.DeleteFunc(have, func(m string) bool { return slices.Contains(new, m) })
	missing = k.withoutMainlined(missing, release, running)
	if len(missing) == 0 {
		return nil
	}
	return fmt.Errorf("kernel %s lacks out-of-tree modules that the host has for %s: %s; install its headers (linux-headers-%s or kernel-devel) and run \"dkms autoinstall -k %s\"",
		release, running, strings.Join(missing, ", "), release, release)
}

// outside are the modules of a kernel that did not come with it.
func (k *Kernels) outside(release string) (names []string, err error) {
	for _, folder := range []string{"updates", "extra", "weak-updates"} {
		err := filepath.WalkDir(filepath.Join(k.modules(release), folder), func(path string, _ fs.DirEntry, err error) error {
			if name, _, is := strings.Cut(filepath.Base(path), ".ko"); is && !slices.Contains(names, name) {
				names = append(names, name)
			}
			return err
		})
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("list the out-of-tree modules of kernel %s: %w", release, err)
		}
	}
	slices.Sort(names)
	return names, nil
}

// runningParameters are those of the running kernel, without what its boot loader added.
func runningParameters(root string) ([]string, error) {
	now, err := safefile.ReadFile(filepath.Join(root, "proc/cmdline"))
	return slices.DeleteFunc(strings.Fields(string(now)), addedByLoader), err
}
