package boot

import (
	"path/filepath"
	"strings"
	"testing"
)

const ubuntuOld, ubuntuNew = "6.8.0-49-generic", "6.8.0-51-generic"

// publishUbuntu publishes a kernel in Ubuntu's packages, except those whose name contains without.
func (a *archive) publishUbuntu(release, version, without string) {
	for _, p := range [][4]string{
		{"linux-modules-R", version, "", "lib/modules/R/modules.dep"},
		{"linux-image-R", version, "Depends: linux-modules-R\n", "boot/vmlinuz-R boot/initrd.img-R"},
		{"linux-modules-extra-R", version, "Depends: linux-modules-R\n", "lib/modules/R/kernel/drivers/igc.ko"},
		{"linux-modules-nvidia-550-server-R", version + "+1", "Depends: linux-image-R\n", "lib/modules/R/kernel/nvidia.ko"},
		{"linux-headers-R", version, "", "usr/src/linux-headers-R/Makefile"},
	} {
		if r := strings.NewReplacer("R", release).Replace; without == "" || !strings.Contains(p[0], without) {
			a.publishFiles(r(p[0]), p[1], r(p[2]), strings.Fields(r(p[3])))
		}
	}
}

func ubuntuHost(t *testing.T, without string) (*Kernels, *archive) {
	t.Helper()
	k := hostWith(t, fixture(t, "ubuntu.cfg"))
	a := newArchive(t, k)
	k.Packages = Apt(k.Root, a.tool)
	a.publishUbuntu(ubuntuOld, "6.8.0-49.49", "")
	a.publishUbuntu(ubuntuNew, "6.8.0-51.52", without)
	a.run("apt-get", "-q", "update")
	a.run("apt-get", "-qy", "install", "?name(-"+ubuntuOld+"$)")
	return k, a
}

func wantFiles(t *testing.T, k *Kernels, want bool, files ...string) {
	t.Helper()
	for _, file := range files {
		if has := size(filepath.Join(k.Root, file)) > 0; has != want {
			t.Errorf("%s exists: %t", file, has)
		}
	}
}

var ubuntuDrivers = []string{"lib/modules/" + ubuntuNew + "/kernel/drivers/igc.ko", "lib/modules/" + ubuntuNew + "/kernel/nvidia.ko"}

// TestSamePackagesAsRunningKernel also checks that the real apt can remove them again, and only them.
func TestSamePackagesAsRunningKernel(t *testing.T) {
	t.Parallel()
	k, a := ubuntuHost(t, "")
	wantPrepare(t, k, "6.8.0-51.52", ubuntuOld, "")
	wantFiles(t, k, true, append(ubuntuDrivers, "usr/src/linux-headers-"+ubuntuNew+"/Makefile")...)
	must(t, k.Keep(t.Context(), ubuntuNew))
	// apt protects kernels once it has the patterns that distributions ship.
	put(t, k, "etc/apt/apt.conf.d/01autoremove", `APT::VersionedKernelPackages { "linux-.*"; };`)
	a.run("apt-get", "-qy", "autoremove")
	wantFiles(t, k, true, ubuntuDrivers...)
	for _, release := range []string{"6.8.0-52-generic", "6.8.0-53-generic"} {
		a.publish(imagePrefix+release, strings.TrimSuffix(release, "-generic")+".1", "")
	}
	a.run("apt-get", "-q", "update")
	a.run("apt-get", "-qy", "install", imagePrefix+"6.8.0-52-generic", imagePrefix+"6.8.0-53-generic")
	a.run("apt-get", "-qy", "autoremove")
	wantFiles(t, k, false, append(ubuntuDrivers, "boot/vmlinuz-"+ubuntuNew)...)
	wantFiles(t, k, true, "boot/vmlinuz-"+ubuntuOld)
}

func TestDriversMissingFromArchive(t *testing.T) {
	t.Parallel()
	k, a := ubuntuHost(t, "nvidia")
	wantPrepare(t, k, ubuntuNew, ubuntuOld, "linux-modules-nvidia-550-server-"+ubuntuNew+" not found")
	wantFiles(t, k, false, "boot/vmlinuz-"+ubuntuNew)
	a.run("apt-get", "-qy", "install", imagePrefix+ubuntuNew)
	wantPrepare(t, k, ubuntuNew, ubuntuOld, "linux-modules-nvidia-550-server-"+ubuntuNew+" not found")
}

func TestCompletesInstalledImage(t *testing.T) {
	t.Parallel()
	k, a := ubuntuHost(t, "headers")
	a.run("apt-get", "-qy", "install", imagePrefix+ubuntuNew)
	a.run("apt-mark", "hold", "linux-modules-extra-"+ubuntuNew)
	wantPrepare(t, k, "", ubuntuOld, "is excluded by the host (apt-mark hold)")
	a.run("apt-mark", "unhold", "linux-modules-extra-"+ubuntuNew)
	wantPrepare(t, k, "", ubuntuOld, "")
	wantFiles(t, k, true, ubuntuDrivers...)
	if manual, err := a.tool(t.Context(), "apt-mark", "showmanual"); err != nil || !strings.Contains(manual, imagePrefix+ubuntuNew) {
		t.Errorf("the administrator's mark is lost: %s, %v", manual, err)
	}
}

func TestCompletesInstalledKernelByDNF(t *testing.T) {
	t.Parallel()
	k, r := elHost(t)
	r.publish(elNewer)
	_, err := r.tool(t.Context(), "dnf", "clean", "expire-cache")
	must(t, err)
	_, err = r.tool(t.Context(), "dnf", "install", "-yq", "kernel-core-"+elNewer)
	must(t, err)
	put(t, k, "lib/modules/"+elNewer+"/modules.dep", "from kernel-core")
	wantPrepare(t, k, elNewer, elRunning, "")
	_, err = r.tool(t.Context(), "rpm", "-q", "kernel-modules-"+elNewer)
	must(t, err)
}

// On Ubuntu, apt's needrestart hook restarts services unless NEEDRESTART_SUSPEND is set. The host is still in rotation.
func TestInstallRestartsNoService(t *testing.T) {
	t.Parallel()
	k, a := ubuntuHost(t, "")
	put(t, k, "hook", "echo x >"+k.Root+"/ran\n[ -n \"$NEEDRESTART_SUSPEND\" ] || echo x >"+k.Root+"/restarted\n")
	put(t, k, "etc/apt/apt.conf.d/99needrestart", `DPkg::Post-Invoke {"sh `+a.root+`/hook";};`)
	wantPrepare(t, k, ubuntuNew, ubuntuOld, "")
	wantFiles(t, k, true, "ran")
	wantFiles(t, k, false, "restarted")
}

// Installing the signed image would conflict with the unsigned one.
func TestUnsignedImageByVersion(t *testing.T) {
	t.Parallel()
	k, a := ubuntuHost(t, "nvidia")
	a.publishFiles("linux-image-unsigned-"+ubuntuNew, "6.8.0-51.52", "Conflicts: "+imagePrefix+ubuntuNew+"\nDepends: linux-modules-"+ubuntuNew+"\n",
		[]string{"boot/vmlinuz-" + ubuntuNew, "boot/initrd.img-" + ubuntuNew})
	a.run("apt-get", "-q", "update")
	a.run("apt-get", "-qy", "remove", "linux-modules-nvidia-550-server-"+ubuntuOld)
	a.run("apt-get", "-qy", "install", "linux-image-unsigned-"+ubuntuNew)
	wantPrepare(t, k, "6.8.0-51.52", ubuntuOld, "")
	wantFiles(t, k, true, ubuntuDrivers[0])
}
