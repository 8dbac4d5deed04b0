package full

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/builder/kit"
	"github.com/afloat-project/afloat/internal/lab"
	"github.com/afloat-project/afloat/internal/lab/image"
)

// literalCommandLine replaces the lab's GRUB variable with its value, because afloat does not use kexec for
// an entry that only GRUB can evaluate. The reservation for ramoops has a dollar sign, so both go.
const literalCommandLine = `rm /etc/modules-load.d/ramoops.conf
echo "GRUB_CMDLINE_LINUX='$(sed -E 's/.* (console=)/\1/; s/ (memmap=\S+|quiet)//g' /proc/cmdline)'" >>/etc/default/grub
`

const keepWatchdog = "watchdog.stop_on_reboot=0"

// changeCommandLine takes effect with the next update-grub.
const changeCommandLine = `echo 'GRUB_CMDLINE_LINUX_DEFAULT="quiet ` + keepWatchdog + `"' >>/etc/default/grub
`

// reuseInitrds makes a kernel package get the initrd and the module index that the image had. Building them takes minutes under emulation.
const reuseInitrds = `cp /boot/initrd.img-* /root/
printf '#!/bin/sh\ncp /root/initrd.img-$1 /boot/\n' >/etc/kernel/postinst.d/initramfs-tools
cp --parents /lib/modules/*/modules.* /root/
rm /usr/sbin/depmod
printf '#!/bin/sh\nfor release; do :; done\ncp /root/lib/modules/$release/* /lib/modules/$release/\n' >/usr/sbin/depmod
chmod 755 /usr/sbin/depmod
`

// kexecFleet brings up Debian 13 guests on its newest kernel but one.
func kexecFleet(t *testing.T, hosts int, flags ...string) (*fleet, image.Pair) {
	t.Helper()
	onlyInASuite(t)
	lists := debian13Lists(t)
	offers, err := kit.AvailableWith(t.Context(), "-c", lists.Config())
	// The cloud flavour installs much faster under emulation.
	offers = slices.DeleteFunc(offers, func(o kit.Offer) bool { return o.Ref.Flavour() != "cloud-amd64" })
	if len(offers) < 2 {
		t.Fatalf("Debian 13 has the cloud kernels %v, want two (%v)", offers, err)
	}
	k := image.Pair{Old: offers[len(offers)-2], New: offers[len(offers)-1]}
	t.Parallel()
	f := bootKernel(t, k.Old.Ref.String(), hosts, slices.Concat(flags, []string{"--debian=13", "--agent-flag=--settle-for=1s"})...)
	f.env = append(f.env, "APT_CONFIG="+lists.Config())
	return f, k
}

func debian13Lists(t *testing.T) image.Lists {
	t.Helper()
	cache, err := kit.UserCache()
	if err != nil {
		t.Fatal(err)
	}
	lists := image.ListsOf(cache, image.Releases["13"])
	if err := lists.Update(t.Context()); err != nil {
		t.Fatal(err)
	}
	return lists
}

// TestKexecUpdate rolls out a kernel package and a new command line to two guests. The first is the firmware sample.
func TestKexecUpdate(t *testing.T) {
	f, k := kexecFleet(t, 2, packagesFlags...)
	// The archive keeps old kernels, but not their metapackages.
	const meta = "linux-image-cloud-amd64"
	metapackage := func(o kit.Offer) string {
		return f.deb(meta, o.Package, "Source: linux-signed-amd64\nDepends: linux-image-"+o.Ref.Release+"\n", map[string]string{})
	}
	release, dir := k.New.Ref.Release, f.TempDir()
	f.local(dir, "sh", "-ec", `apt-get download "$0"; mv *.deb kernel.deb`, "linux-image-"+release)
	f.everywhere(literalCommandLine + reuseInitrds + "DEBIAN_FRONTEND=noninteractive dpkg --purge linux-image-" + release + "\n" + changeCommandLine)
	f.newArchive(metapackage(k.New), dir+"/kernel.deb").install(metapackage(k.Old))
	f.addSiteCheck()

	d := f.finishes(f.startOnce(meta, fmt.Sprintf(debianPolicy, "kernel", "host.os=debian")+"boot: kexec\n"), complete)
	sample, h := f.Hosts()[0], f.Hosts()[1]
	if rebooted(d, sample).Way == api.BootKexec {
		sample, h = h, sample
	}
	f.tookWay(d, sample, api.BootFirmware, "firmware-sample")
	f.tookWay(d, h, api.BootKexec, "")
	f.ranGRUB(f.console(sample), 2)
	f.ranGRUB(f.console(h), 1)
	for _, h := range f.Hosts() {
		f.restsOn(h, release)
	}
	const commandLine = `sed -E 's/(BOOT_IMAGE|systemd.hostname|tsc_early_khz)=\S+ //g' /proc/cmdline`
	if got, want := f.script(h, commandLine), f.script(sample, commandLine); got != want || !strings.Contains(got, keepWatchdog) {
		f.Errorf("the command line is %q after kexec and %q after GRUB, want the same with %s", got, want, keepWatchdog)
	}
	fmt.Printf("kexec: package update to %s: %s through the firmware, %s by kexec\n", release, sample.Name, h.Name)
}

// TestKexecFailures lets kexec fail for a kernel that has passed its firmware sample.
func TestKexecFailures(t *testing.T) {
	f, k := kexecFleet(t, 1, "--agent-flag=--actions-per-hour=64", "--agent-flag=--updates-refresh=0")
	h, old, next := f.Hosts()[0], k.Old.Ref.Release, k.New.Ref.Release
	f.script(h, literalCommandLine+changeCommandLine+"update-grub\necho KExecWatchdogSec=90s >>/etc/systemd/system.conf.d/watchdog.conf")
	f.checkSays(h, "a hang after kexec would not be reset: boot with "+keepWatchdog)
	f.finishes(f.kexecInto("sample", next), complete)
	f.finishes(f.kexecInto("back", old), complete)
	f.hangAfterKexec(h, old, next)
	f.refuseKexecLoad(h, next)
}

// hangAfterKexec starts a kernel whose initrd never finishes. Only the watchdog can bring the host back.
// The agent then tries the kernel through the firmware, where the watchdog that GRUB arms ends a second hang.
func (f *fleet) hangAfterKexec(h *lab.Host, old, next string) {
	f.checkSays(h, "a hang after kexec would be reset")
	f.script(h, "cp /boot/initrd.img-"+next+" /root/initrd\n"+fmt.Sprintf(hang, next))
	seen, start := len(f.console(h)), time.Now()
	id := f.kexecInto("hangs", next)
	if why := reasons(f.untilRollout(20*time.Minute, id, hostFailed(""))); !strings.Contains(why, "failed to boot and the host fell back to "+old) {
		f.Errorf("the rollout does not report the fallback:\n%s", why)
	}
	before, after, hung := strings.Cut(f.console(h)[seen:], "hanging")
	if !hung || strings.Contains(after, "Kernel panic") {
		f.Fatalf("the kernel did not hang:\n%s%s", before, after)
	}
	f.ranGRUB(before, 0)
	f.ranGRUB(after, 3) // the old kernel, the new one, and the old one
	f.restsOn(h, old)
	fmt.Printf("kexec: hang: back on %s after %.0f s and two resets\n", old, time.Since(start).Seconds())
	f.afloat("rollout", "abort", id, "--reason", "it has failed")
	f.script(h, "rm /boot/grub/custom.cfg; cp /root/initrd /boot/initrd.img-"+next)
}

// refuseKexecLoad makes the system call fail with EPERM, as it does for an untrusted kernel under Secure Boot.
func (f *fleet) refuseKexecLoad(h *lab.Host, next string) {
	f.script(h, "sysctl kernel.kexec_load_limit_reboot=0")
	seen := len(f.console(h))
	d := f.finishes(f.kexecInto("refused", next), complete)
	f.tookWay(d, h, api.BootFirmware, "kexec-load-failed")
	f.ranGRUB(f.console(h)[seen:], 1)
	f.restsOn(h, next)
	fmt.Printf("kexec: failed load: through the firmware (%s)\n", rebooted(d, h).Detail)
}

func (f *fleet) kexecInto(name, release string) (id string) {
	f.Helper()
	return f.rollInto(name, release, "unavailable: 100%\nboot: kexec")
}

func (f *fleet) checkSays(h *lab.Host, want string) {
	f.Helper()
	if out, err := f.try("host", "check", h.Name, "-o", "wide", "--timeout", "5m"); err != nil || !strings.Contains(out, want) {
		f.Errorf("host check: want %q, got (%v):\n%s", want, err, out)
	}
}

func rebooted(d api.RolloutDetail, h *lab.Host) api.Rebooted {
	for _, m := range d.Members {
		if m.Name == h.Name && m.Rebooted != nil {
			return *m.Rebooted
		}
	}
	return api.Rebooted{}
}

func (f *fleet) tookWay(d api.RolloutDetail, h *lab.Host, way api.BootWay, code string) {
	f.Helper()
	if got := rebooted(d, h); got.Way != way || got.Code != code {
		f.Fatalf("%s rebooted as %+v, want the way %s and the code %q", h.Name, got, way, code)
	}
}

func (f *fleet) console(h *lab.Host) string {
	f.Helper()
	log, err := h.ConsoleLog()
	f.must(err)
	return log
}

// ranGRUB checks how many boots through the firmware a part of a console log shows.
func (f *fleet) ranGRUB(console string, want int) {
	f.Helper()
	if got := strings.Count(console, "Loading Linux "); got != want {
		f.Errorf("GRUB has loaded a kernel %d times, want %d:\n%s", got, want, console)
	}
}

// restsOn checks that a kernel runs and is the default, with no one-time entry and no kexec image left.
func (f *fleet) restsOn(h *lab.Host, release string) {
	f.Helper()
	got := f.script(h, `uname -r; cat /sys/kernel/kexec_loaded; grub-editenv list | sed -nE 's/_entry=.*gnulinux-(.*)-advanced.*/ \1/p'`)
	if want := release + "\n0\nsaved " + release; got != want {
		f.Errorf("the kernel, kexec_loaded and GRUB's entries on %s are %q, want %q", h.Name, got, want)
	}
}
