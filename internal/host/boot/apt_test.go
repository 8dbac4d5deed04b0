package boot

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/model/kernel"
)

const imagePrefix, current = "linux-image-", "linux-image-6.1.0-55-amd64"

// Apt and DNF return the drivers of pkgmgr for a scratch root. drivers_test.go sets them.
var Apt, DNF func(root string, run Runner) Packages

// archive is a folder with packages that the real apt and dpkg install into another.
type archive struct {
	*testing.T
	dir, root string
	index     strings.Builder
}

// newArchive has a host with one kernel installed.
func newArchive(t *testing.T, k *Kernels) *archive {
	t.Helper()
	if _, err := exec.LookPath("apt-get"); testing.Short() || err != nil || os.Getuid() != 0 {
		t.Skip("needs apt, and root: dpkg makes files of root's")
	}
	a := &archive{T: t, dir: t.TempDir(), root: k.Root}
	for _, dir := range []string{"etc/apt/apt.conf.d", "etc/apt/preferences.d", "var/lib/dpkg/info", "var/lib/dpkg/updates", "var/lib/apt/lists/partial",
		"var/cache/apt/archives/partial", "var/log/apt", "tmp"} {
		if err := os.MkdirAll(filepath.Join(a.root, dir), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	put(t, k, "var/lib/dpkg/status", "")
	put(t, k, "etc/apt/sources.list", "deb [trusted=yes] file:"+a.dir+" ./\n")
	put(t, k, "apt.conf", fmt.Sprintf(`Dir %q; Dir::State::status "%s/var/lib/dpkg/status"; APT::Architecture "amd64"; APT::Sandbox::User "root";
DPkg::Options { "--root=%s"; "--force-script-chrootless"; }; Dir::Bin::Methods "/usr/lib/apt/methods"; Dir::Bin::dpkg "/usr/bin/dpkg";`, a.root, a.root, a.root))
	a.publish(current, "6.1.192-1", "")
	a.run("apt-get", "-q", "update")
	a.run("apt-get", "-qy", "install", current)
	return a
}

// tool has the tools work on the host's folder.
func (a *archive) tool(ctx context.Context, name string, args ...string) (string, error) {
	env := []string{"APT_CONFIG=" + a.root + "/apt.conf", "DPKG_ADMINDIR=" + a.root + "/var/lib/dpkg", name}
	return Here(ctx, "env", append(env, args...)...)
}

func (a *archive) run(name string, args ...string) {
	a.Helper()
	if _, err := a.tool(a.Context(), name, args...); err != nil {
		a.Fatal(err)
	}
}

// publish makes a package with a kernel's files. Scripts are those that dpkg runs, by name.
func (a *archive) publish(name, version, more string, scripts ...[2]string) {
	a.Helper()
	release := strings.TrimPrefix(name, imagePrefix)
	a.publishFiles(name, version, more, []string{"boot/vmlinuz-" + release, "boot/initrd.img-" + release, "lib/modules/" + release + "/modules.dep"}, scripts...)
}

func (a *archive) publishFiles(name, version, more string, files []string, scripts ...[2]string) {
	a.Helper()
	tree := filepath.Join(a.TempDir(), "tree")
	control := fmt.Sprintf("Package: %s\nVersion: %s\nArchitecture: amd64\nMaintainer: nobody <nobody@localhost>\n%sDescription: a kernel\n", name, version, more)
	contents := map[string]string{"DEBIAN/control": control}
	for _, file := range files {
		contents[file] = "x"
	}
	for path, text := range contents {
		path = filepath.Join(tree, path)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			a.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			a.Fatal(err)
		}
	}
	for _, s := range scripts {
		if err := os.WriteFile(filepath.Join(tree, "DEBIAN", s[0]), []byte(s[1]), 0o755); err != nil {
			a.Fatal(err)
		}
	}
	file := name + "_" + version + ".deb"
	a.run("dpkg-deb", "--build", "-Znone", tree, filepath.Join(a.dir, file))
	deb, err := os.ReadFile(filepath.Join(a.dir, file))
	if err != nil {
		a.Fatal(err)
	}
	fmt.Fprintf(&a.index, "%sFilename: ./%s\nSize: %d\nSHA256: %x\n\n", control, file, len(deb), sha256.Sum256(deb))
	if err := os.WriteFile(filepath.Join(a.dir, "Packages"), []byte(a.index.String()), 0o644); err != nil {
		a.Fatal(err)
	}
}

// TestGetsAKernel by the real apt and dpkg: by release and by version, of the host's
// flavour, and without making it the default.
func TestGetsAKernel(t *testing.T) {
	const wanted = "6.1.0-57-amd64"
	for _, name := range []string{wanted, "6.1.199-1"} {
		t.Run(name, func(t *testing.T) {
			k := testHost(t)
			a := newArchive(t, k)
			k.Packages = Apt(k.Root, a.tool)
			// It is found only in newer lists than the host has.
			a.publish("linux-image-6.1.0-57-cloud-amd64", "6.1.199-1", "")
			a.publish(imagePrefix+wanted, "6.1.199-1", "")
			change(t, k, "boot/grub/grub.cfg", "6.1.0-54-amd64", wanted)
			change(t, k, "boot/grub/grub.cfg", "ro  quiet\n", "ro panic=9\n")
			got, err := k.Prepare(t.Context(), name, kernel.ID{Release: running})
			if got != wanted || err != nil {
				t.Fatalf("got %q, %v", got, err)
			}
			if is, err := k.Default(); is != running || err != nil {
				t.Errorf("%s, %v is the default while a kernel is only installed", is, err)
			}
			if again, err := k.Prepare(t.Context(), name, kernel.ID{Release: running}); again != wanted || err != nil {
				t.Errorf("the second time: %q, %v", again, err)
			}
		})
	}
}

// TestWhatKeepsAptFromIt is found before apt changes anything.
func TestWhatKeepsAptFromIt(t *testing.T) {
	const wanted = "6.1.0-57-amd64"
	for _, tc := range []struct {
		name, kernel string
		change       func(*archive, *Kernels)
		want         string
	}{
		{"unknown", "6.1.0-99-amd64", func(*archive, *Kernels) {}, "kernel 6.1.0-99-amd64 of flavour amd64 was not found"},
		{"held", wanted, func(a *archive, _ *Kernels) { a.run("apt-mark", "hold", imagePrefix+wanted) }, "is excluded by the host (apt-mark hold)"},
		{"/boot is full", wanted, func(a *archive, k *Kernels) {
			if err := os.Truncate(k.boot("initrd.img-"+running), 1<<43); err != nil { // as if it were that large
				a.Fatal(err)
			}
		}, "/boot has"},
		{"half installed", wanted, func(a *archive, k *Kernels) {
			change(a.T, k, "var/lib/dpkg/status", "install ok installed", "install ok half-configured")
		}, `run "dpkg --configure -a"`},
		{"cannot be installed", "6.1.0-58-amd64", func(a *archive, _ *Kernels) {
			a.publish("linux-image-6.1.0-58-amd64", "6.1.200-1", "Depends: nothing-has-this\n")
		}, "nothing-has-this"},
		{"in the place of what runs", "6.1.192-2", func(a *archive, _ *Kernels) { a.publish(current, "6.1.192-2", "") }, "would overwrite the running kernel"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			k := testHost(t)
			a := newArchive(t, k)
			k.Packages = Apt(k.Root, a.tool)
			a.publish(imagePrefix+wanted, "6.1.199-1", "")
			a.run("apt-get", "-q", "update")
			tc.change(a, k)
			got, err := k.Prepare(t.Context(), tc.kernel, kernel.ID{Release: running})
			if err == nil || !strings.Contains(err.Error(), tc.want) {
				t.Errorf("got %q, %v", got, err)
			}
			if size(k.boot("vmlinuz-"+wanted)) > 0 {
				t.Error("installed all the same")
			}
		})
	}
}

// TestHalfInstalled: a kernel whose package did not get through is not booted, however often one asks; and so is
// no other while an update of anything else was cut off.
func TestHalfInstalled(t *testing.T) {
	const wanted = "6.1.0-57-amd64"
	k := testHost(t)
	a := newArchive(t, k)
	k.Packages = Apt(k.Root, a.tool)
	a.publish(imagePrefix+wanted, "6.1.199-1", "", [2]string{"postinst", "#!/bin/sh\necho 'run-parts: dkms exited with return code 11' >&2\nexit 1\n"})
	change(t, k, "boot/grub/grub.cfg", "6.1.0-54-amd64", wanted)
	change(t, k, "boot/grub/grub.cfg", "ro  quiet\n", "ro panic=9\n")
	for _, tc := range []struct{ kernel, want string }{{wanted, "run-parts: dkms exited with return code 11"}, {wanted, "half-installed"}, {newer, "half-installed"}, {"", "half-installed"}} {
		if got, err := k.Prepare(t.Context(), tc.kernel, kernel.ID{Release: running}); err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%q: got %q, %v, want %q", tc.kernel, got, err, tc.want)
		}
	}
}

func TestFlavour(t *testing.T) {
	for release, want := range map[string]string{
		"6.1.0-55-amd64": "amd64", "6.1.0-55-cloud-amd64": "cloud-amd64", "6.12.117+deb12-rt-amd64": "rt-amd64", "amd64": "", "5.15.0-91-generic": "generic",
	} {
		if got := flavour(release); got != want {
			t.Errorf("%s is of flavour %q, want %q", release, got, want)
		}
	}
}

// A repository that cannot be reached hides only its own kernels, and does so temporarily.
func TestKernelBesideUnreachableRepository(t *testing.T) {
	t.Parallel()
	k := testHost(t)
	a := newArchive(t, k)
	k.Packages = Apt(k.Root, a.tool)
	a.publish(imagePrefix+"6.1.0-57-amd64", "6.1.199-1", "")
	// apt names no suite for the first source.
	put(t, k, "etc/apt/sources.list", "deb [trusted=yes] file:"+a.dir+" /\ndeb [trusted=yes] file:"+a.dir+"/gone ./\n")
	if p, err := k.Packages.Find(t.Context(), "6.1.199-1", running); p.Release != "6.1.0-57-amd64" || err != nil {
		t.Errorf("got %+v, %v", p, err)
	}
	if _, err := k.Packages.Find(t.Context(), "6.1.200-1", running); !errors.Is(err, ErrForNow) {
		t.Errorf("an unknown kernel: %v", err)
	}
}

// Packages that a running dpkg has not finished yet need no administrator.
func TestUnfinishedPackagesWhileLocked(t *testing.T) {
	t.Parallel()
	k := testHost(t)
	k.Packages = Apt(k.Root, newArchive(t, k).tool)
	change(t, k, "var/lib/dpkg/status", "install ok installed", "install ok half-configured")
	lock, err := os.Create(filepath.Join(k.Root, "var/lib/dpkg/lock-frontend"))
	must(t, err)
	must(t, unix.FcntlFlock(lock.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_WRLCK}))
	if err := k.Packages.Sound(t.Context()); !errors.Is(err, ErrForNow) {
		t.Errorf("while locked: %v", err)
	}
	must(t, unix.FcntlFlock(lock.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_UNLCK}))
	must(t, lock.Close())
	if err := k.Packages.Sound(t.Context()); err == nil || errors.Is(err, ErrForNow) {
		t.Errorf("afterwards: %v", err)
	}
}

// TestPackageThatHasMoved in the archive since the lists were fetched: newer lists say where to.
func TestPackageThatHasMoved(t *testing.T) {
	const wanted = "6.1.0-57-amd64"
	k := testHost(t)
	a := newArchive(t, k)
	k.Packages = Apt(k.Root, a.tool)
	a.publish(imagePrefix+wanted, "6.1.199-1", "")
	web := httptest.NewServer(http.FileServer(http.Dir(a.dir)))
	defer web.Close()
	put(t, k, "etc/apt/sources.list", "deb [trusted=yes] "+web.URL+" ./\n")
	a.run("apt-get", "-q", "update")
	change(t, k, "boot/grub/grub.cfg", "6.1.0-54-amd64", wanted)
	change(t, k, "boot/grub/grub.cfg", "ro  quiet\n", "ro panic=9\n")
	file, index, later := imagePrefix+wanted+"_6.1.199-1.deb", filepath.Join(a.dir, "Packages"), time.Now().Add(time.Minute)
	moved := strings.ReplaceAll(a.index.String(), "./"+file, "./pool/"+file)
	if err := errors.Join(os.Mkdir(filepath.Join(a.dir, "pool"), 0o755), os.Rename(filepath.Join(a.dir, file), filepath.Join(a.dir, "pool", file)),
		os.WriteFile(index, []byte(moved), 0o644), os.Chtimes(index, later, later)); err != nil {
		t.Fatal(err)
	}
	if got, err := k.Prepare(t.Context(), wanted, kernel.ID{Release: running}); got != wanted || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}
