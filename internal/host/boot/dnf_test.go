package boot

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/model/kernel"
)

const (
	elRunning = "5.14.0-427.13.1.el9_4.x86_64"
	elNewer   = "5.14.0-503.11.1.el9_5.x86_64"
)

// repository is a folder with packages that the real dnf and rpm install into another.
type repository struct {
	*testing.T
	dir, root string
	posttrans string // a Lua scriptlet for kernel-core
}

// elHost is a host with GRUB's entries in files, and one kernel installed.
func elHost(t *testing.T) (*Kernels, *repository) {
	t.Helper()
	for _, tool := range []string{"dnf", "rpmbuild", "createrepo_c", "grub-editenv"} {
		if _, err := exec.LookPath(tool); testing.Short() || err != nil || os.Getuid() != 0 {
			t.Skip("needs dnf, rpmbuild, createrepo_c and GRUB's tools, and root: rpm makes files of root's")
		}
	}
	r := &repository{T: t, dir: t.TempDir(), root: t.TempDir()}
	k := &Kernels{Loader: GRUB{Root: r.root, Run: r.tool}, Packages: DNF(r.root, r.tool), Root: r.root, Run: r.tool}
	put(t, k, "boot/grub2/grub.cfg", fixture(t, "el.cfg"))
	put(t, k, "etc/yum.repos.d/test.repo", "[test]\nname=test\nbaseurl=file://"+r.dir+"\ngpgcheck=0\n")
	if _, err := Here(t.Context(), "grub-editenv", filepath.Join(r.root, "boot/grub2/grubenv"), "create"); err != nil {
		t.Fatal(err)
	}
	r.publish(elRunning)
	if _, err := r.tool(t.Context(), "dnf", "install", "-yq", "kernel-core", "kernel-modules", "kernel-devel"); err != nil {
		t.Fatal(err)
	}
	return k, r
}

// tool has the tools work on the host's folder.
func (r *repository) tool(ctx context.Context, name string, args ...string) (string, error) {
	switch name {
	case "dnf":
		args = append([]string{"--installroot=" + r.root, "--releasever=9", "--noplugins", "--setopt=reposdir=" + r.root + "/etc/yum.repos.d", "--setopt=cachedir=" + r.dir + "/cache", "--setopt=install_weak_deps=0"}, args...)
	case "rpm":
		args = append([]string{"--root=" + r.root}, args...)
	case "grub2-editenv":
		name = "grub-editenv"
	}
	return Here(ctx, name, args...)
}

// publish makes a kernel's packages: as in RHEL its drivers have one of their own. There is a
// real-time one of the same version.
func (r *repository) publish(release string) {
	r.Helper()
	version, rest, _ := strings.Cut(strings.TrimSuffix(release, ".x86_64"), "-")
	spec := filepath.Join(r.TempDir(), "kernel.spec")
	text := fmt.Sprintf(`Name: kernel
Version: %s
Release: %s
Summary: a kernel
License: none
%%description
%%package core
Summary: the kernel
Provides: kernel-uname-r = %[3]s
Provides: installonlypkg(kernel)
%%description core
%%package modules
Summary: drivers
Provides: installonlypkg(kernel-module)
Requires: kernel-core = %%{version}-%%{release}
%%description modules
%%package devel
Summary: headers
Provides: installonlypkg(kernel)
%%description devel
%%package rt-core
Summary: the kernel
Provides: kernel-uname-r = %[3]s+rt
%%description rt-core
%%package rt-debug-core
Summary: the kernel
Provides: kernel-uname-r = %[3]s+rt_debug
Provides: installonlypkg(kernel)
%%description rt-debug-core
%%posttrans core -p <lua>
%[4]s
%%install
mkdir -p %%{buildroot}/boot/loader/entries %%{buildroot}/lib/modules/%[3]s
for f in vmlinuz-%[3]s initramfs-%[3]s.img; do echo x >%%{buildroot}/boot/$f; done
echo x >%%{buildroot}/lib/modules/%[3]s/modules.dep
printf 'title Red Hat Enterprise Linux (%[3]s)\nversion %[3]s\nlinux /boot/vmlinuz-%[3]s\ninitrd /boot/initramfs-%[3]s.img $tuned_initrd\noptions root=LABEL=root ro panic=30\n' >%%{buildroot}/boot/loader/entries/0f0f-%[3]s.conf
%%files core
/boot
%%files modules
/lib/modules
%%files devel
%%files rt-core
%%files rt-debug-core
`, version, rest, release, r.posttrans)
	if err := os.WriteFile(spec, []byte(text), 0o644); err != nil {
		r.Fatal(err)
	}
	for _, cmd := range [][]string{
		{"rpmbuild", "-bb", "--quiet", "--target=x86_64", "--define=_topdir " + filepath.Dir(spec), "--define=_rpmdir " + r.dir, "--define=_build_id_links none", spec},
		{"createrepo_c", "--quiet", "--update", r.dir},
	} {
		if _, err := Here(r.Context(), cmd[0], cmd[1:]...); err != nil {
			r.Fatal(err)
		}
	}
}

// TestGetsAKernelByDNF, the real one, with its drivers, by release and by version, and without making it the default.
func TestGetsAKernelByDNF(t *testing.T) {
	k, r := elHost(t)
	r.publish(elNewer)
	for _, name := range []string{strings.TrimSuffix(elNewer, ".x86_64"), elNewer} {
		got, err := k.Prepare(t.Context(), name, kernel.ID{Release: elRunning})
		if got != elNewer || err != nil {
			t.Fatalf("%s: got %q, %v", name, got, err)
		}
		if is, err := k.Default(); is != elRunning || err != nil {
			t.Errorf("%s, %v is the default while a kernel is only installed", is, err)
		}
	}
	if _, err := r.tool(t.Context(), "rpm", "-q", "kernel-devel-"+elNewer); err != nil {
		t.Errorf("DKMS would lack the headers: %v", err)
	}
	if err := k.Once(t.Context(), elNewer, elRunning); err != nil || boots(t, k) != elNewer || boots(t, k) != elRunning {
		t.Errorf("%s is not booted once: %v", elNewer, err)
	}
	if newest, err := Newest(k.Root, elRunning); newest != elNewer || err != nil {
		t.Errorf("the newest of this flavour is %q, %v", newest, err)
	}
}

// TestWhatKeepsDNFFromIt is found before dnf changes anything.
func TestWhatKeepsDNFFromIt(t *testing.T) {
	t.Parallel()
	noKey := "el9_5: you do not have any GPG public keys"
	if program, _ := os.Readlink("/usr/bin/dnf"); program == "dnf5" {
		noKey = "is not signed"
	}
	k, r := elHost(t)
	r.publish(elNewer)
	for _, tc := range []struct {
		name, kernel string
		change       func()
		want         string
	}{
		{"unknown", "5.14.0-9.el9.x86_64", func() {}, "kernel 5.14.0-9.el9.x86_64 was not found"},
		{"of another flavour", elNewer + "+rt", func() {}, "kernel " + elNewer + "+rt was not found as package kernel-core"},
		{"part of a version", "5.14.0", func() {}, "kernel 5.14.0 was not found"},
		{"pattern", "5.14.0-503*", func() {}, "kernel 5.14.0-503* was not found"},
		{"drivers excluded", elNewer, func() {
			change(t, k, "etc/yum.repos.d/test.repo", "gpgcheck=0", "gpgcheck=0\nexcludepkgs=kernel-modules")
		}, "kernel-modules-5.14.0-503"},
		{"unsigned", elNewer, func() {
			change(t, k, "etc/yum.repos.d/test.repo", "gpgcheck=0\nexcludepkgs=kernel-modules", "gpgcheck=1")
		}, noKey},
		{"excluded", elNewer, func() { change(t, k, "etc/yum.repos.d/test.repo", "gpgcheck=1", "gpgcheck=0\nexcludepkgs=kernel*") }, "was not found as package"},
		{"no repository", elNewer, func() { change(t, k, "etc/yum.repos.d/test.repo", r.dir, "/nowhere") }, "temporary problem"},
	} {
		tc.change()
		got, err := k.Prepare(t.Context(), tc.kernel, kernel.ID{Release: elRunning})
		if err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s: got %q, %v", tc.name, got, err)
		}
		if k.image(elNewer) {
			t.Errorf("%s: installed all the same", tc.name)
		}
	}
}

// With UPDATEDEFAULT=yes, RHEL's hook makes a kernel the default before dracut runs, which may fail.
func TestDNFHookDoesNotChangeTheDefault(t *testing.T) {
	t.Parallel()
	k, r := elHost(t)
	r.posttrans = `local s = "# GRUB Environment Block\nsaved_entry=0f0f-` + elNewer + `\n"
local f = io.open("/boot/grub2/grubenv", "w") f:write(s .. string.rep("#", 1024 - #s)) f:close()`
	r.publish(elNewer)
	k.Packages = DNF(r.root, func(ctx context.Context, name string, args ...string) (string, error) {
		out, err := r.tool(ctx, name, args...)
		if k.image(elNewer) {
			if is, _ := k.Default(); is != elNewer {
				t.Errorf("the hook did not run: %s is the default", is)
			}
			err = context.DeadlineExceeded
		}
		return out, err
	})
	wantPrepare(t, k, elNewer, elRunning, "deadline exceeded")
	if is, err := k.Default(); is != elRunning || err != nil {
		t.Errorf("%s, %v is the default after a failed installation", is, err)
	}
}

// A package provides the variant rt-debug as rt_debug.
func TestDNFVariantWithDash(t *testing.T) {
	t.Parallel()
	k, r := elHost(t)
	_, err := r.tool(t.Context(), "dnf", "install", "-yq", "kernel-rt-debug-core")
	must(t, err)
	r.publish(elNewer)
	for _, name := range []string{elNewer + "+rt-debug", strings.TrimSuffix(elNewer, ".x86_64")} {
		p, err := k.Packages.Find(t.Context(), name, elRunning+"+rt-debug")
		if p.Name != "kernel-rt-debug-core" || p.Release != elNewer+"+rt-debug" || err != nil {
			t.Errorf("%s: got %+v, %v", name, p, err)
		}
	}
}
