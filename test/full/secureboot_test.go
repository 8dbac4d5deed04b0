package full

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/builder/kit"
	"github.com/afloat-project/afloat/internal/lab"
	"github.com/afloat-project/afloat/internal/lab/image"
)

const versionPatch = "../../examples/proc-version.patch"

// policyFor returns a policy for the live patch in a file NAME.afloat.
func policyFor(bundle string) string {
	name := strings.TrimSuffix(filepath.Base(bundle), ".afloat")
	return "name: " + name + "\ntarget: {live: " + name + "}\nwaves: [{size: 100%, soak: 1s}]\n"
}

// TestSecureboot boots OVMF with Microsoft's keys, then Debian's signed shim, GRUB and kernel.
// The certificate from afloat publisher keygen --module is enrolled as a machine owner key.
func TestSecureboot(t *testing.T) {
	f, dir := offline(t), t.TempDir()
	file := func(name string) string { return filepath.Join(dir, name) }
	f.afloat("publisher", "keygen", "-o", file("publisher"))
	f.afloat("bundle", "build", "--kernel", kernel, "--key", file("publisher"), "--name", "unsigned", "--no-boot-test", "-o", file("unsigned.afloat"), versionPatch)
	for _, key := range []string{"enrolled", "unknown"} {
		f.afloat("publisher", "keygen", "--module", "-o", file(key))
		f.afloat("bundle", "sign", file("unsigned.afloat"), "--name", key, "--key", file("publisher"),
			"--sign-key", file(key), "--sign-cert", file(key+".der"), "-o", file(key+".afloat"))
	}
	f = f.bootSecurely(file("enrolled.der"), "--publisher-key", file("publisher.pub"))
	h := f.Hosts()[0]
	t.Log(f.script(h, "grep -v blacklist /proc/keys; cat /sys/kernel/security/lockdown /sys/module/module/parameters/sig_enforce; dmesg | grep -iE 'secure ?boot|lockdown|X.509'"))

	f.part("report", func(f *fleet) {
		trust := f.hasFacts(map[string]string{"host.secure-boot": "true"}).Report.ModuleTrust
		onMachine := func(k api.ModuleKey) bool { return k.Keyring == ".machine" && strings.Contains(k.Name, "afloat") }
		if f.Logf("%+v", trust); trust == nil || trust.Lockdown != "integrity" || !slices.ContainsFunc(trust.Keys, onMachine) {
			f.Error("want lockdown integrity, and the enrolled key on the keyring .machine")
		}
		f.Log(f.afloat("host", "check"))
	})
	f.part("unsigned", func(f *fleet) { f.rejects(file("unsigned.afloat"), "its module is unsigned", "unsigned module") })
	f.part("unknown-key", func(f *fleet) { f.rejects(file("unknown.afloat"), "does not trust the module key", "unavailable key") })
	f.part("signed", func(f *fleet) { f.loadsSigned(file("enrolled.afloat")) })
	f.part("reboot", (*fleet).rebootsSecurely)
}

// bootSecurely brings up one guest with Secure Boot, which trusts modules signed for a DER certificate.
func (f *fleet) bootSecurely(certificate string, flags ...string) *fleet {
	f.Helper()
	cache, err := kit.UserCache()
	f.must(err)
	disk, kernels, err := image.Spec{Kernel: kernel}.Get(f.Context(), cache, func(line string) { f.Log(line) })
	f.must(err)

	dir := f.TempDir()
	f.local(dir, "sh", "-ec", `apt-get -qq download shim-signed grub-efi-amd64-signed; for deb in *.deb; do dpkg-deb -x "$deb" .; done`)
	uefi := lab.UEFI{SecureBoot: true, Variables: filepath.Join(dir, "variables"), ESP: f.makeESP(map[string]string{
		"BOOTX64.EFI": filepath.Join(dir, "usr/lib/shim/shimx64.efi.signed"),
		"grubx64.efi": filepath.Join(dir, "usr/lib/grub/x86_64-efi-signed/grubx64.efi.signed"),
	})}
	store, err := os.ReadFile("/usr/share/OVMF/OVMF_VARS_4M.ms.fd")
	f.must(err)
	der, err := os.ReadFile(certificate)
	f.must(err)
	f.must(enroll(store, der))
	f.must(os.WriteFile(uefi.Variables, store, 0o644))

	old := kernels.Old.Ref
	f = f.bootByUEFI(lab.HostConfig{Image: disk, Kernel: lab.Kernel{Name: old.String(), Release: old.Release}}, "../../bin", uefi, flags...)
	f.script(f.Hosts()[0], "mkdir -p /boot/efi; echo '/dev/vdc /boot/efi vfat umask=0077 0 0' >>/etc/fstab; systemctl daemon-reload; mount /boot/efi")
	return f
}

// rejects checks that plan predicts the rejection of a bundle, and that the kernel really rejects its module.
func (f *fleet) rejects(bundle, predicted, logged string) {
	f.afloat("bundle", "add", bundle)
	f.plans(policyFor(bundle), 3, predicted)

	h, module := f.Hosts()[0], filepath.Join(f.TempDir(), "patch.ko")
	f.afloat("bundle", "inspect", bundle, "--extract-module", module)
	f.put(h, "patch.ko", module)
	if log := f.script(h, "if insmod /root/patch.ko 2>&1; then exit 1; fi; dmesg | tail -n 3"); !strings.Contains(log, logged) {
		f.Errorf("the kernel's log lacks %q:\n%s", logged, log)
	}
}

func (f *fleet) loadsSigned(bundle string) {
	f.afloat("bundle", "add", bundle)
	if out := f.afloat("rollout", "plan", f.policyFile(policyFor(bundle))); strings.Contains(out, "reject") {
		f.Errorf("plan doubts the enrolled key:\n%s", out)
	}
	f.finishes(f.start(policyFor(bundle)), complete)
	// The taint flag E would mark a module whose signature was not verified.
	got := f.script(f.Hosts()[0], "cat /proc/version /sys/module/afloat_*/taint")
	if !strings.HasSuffix(got, "\npatched while running\nOK") {
		f.Errorf("the live patch is not in effect with the taint flags O and K:\n%s", got)
	}
}

// rebootsSecurely reboots into a kernel that panics, and then into the same kernel after its repair.
func (f *fleet) rebootsSecurely() {
	h := f.Hosts()[0]
	old, other := h.Kernel.Release, f.script(h, otherKernel)
	f.script(h, "afloat-agent install --reboots") // the other guests use the menu of their image
	initrd := "/boot/initrd.img-" + other
	f.script(h, "cp "+initrd+" /root/initrd; echo nothing >"+initrd)
	id := f.rollInto("panics", other, "unavailable: 100%")
	f.untilRollout(patience, id, hostFailed("failed to boot and the host fell back to "+old))
	f.afloat("rollout", "abort", id, "--reason", "the kernel panics")
	f.await("the signed live patch is loaded again", func() bool { return strings.Contains(f.script(h, "cat /proc/version"), "patched while running") })

	f.script(h, "cp /root/initrd "+initrd)
	f.finishes(f.rollInto("works", other, "unavailable: 100%"), complete)
	if got := f.script(h, "uname -r; cat /sys/kernel/security/lockdown; grub-editenv list"); !strings.HasPrefix(got, other+"\nnone [integrity]") || !strings.Contains(got, other+"-advanced") {
		f.Errorf("want %s in lockdown and as the default, got:\n%s", other, got)
	}
}
