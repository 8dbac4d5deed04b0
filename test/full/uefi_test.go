package full

import (
	"strings"
	"time"
)

// byUEFI moves the guest's kernels to a partition of systemd-boot's, as a Debian has them that was installed so.
const byUEFI = `set -e
printf 'label: gpt\n,,U\n' | sfdisk -q /dev/vdc
mkfs.vfat -F 32 /dev/vdc1 >&2
mkdir -p /boot/efi
echo '/dev/vdc1 /boot/efi vfat umask=0077 0 1' >>/etc/fstab
mount /boot/efi
sed 's/BOOT_IMAGE=[^ ]* //' /proc/cmdline >/etc/kernel/cmdline
bootctl install --no-variables --make-entry-directory=yes >&2
echo "default *$(uname -r).conf" >/boot/efi/loader/loader.conf
for kernel in $(ls /lib/modules); do kernel-install add $kernel /boot/vmlinuz-$kernel >&2; done`

// rebootsBySystemdBoot checks that systemd-boot tries another kernel once, and falls back if it panics.
func (f *fleet) rebootsBySystemdBoot() {
	h := f.Hosts()[0]
	old, other := f.script(h, "uname -r"), f.script(h, otherKernel)
	f.script(h, "afloat-agent install --reboots")

	f.script(h, "cp /boot/efi/*/"+other+"/initrd.img* /root/initrd && for f in /boot/efi/*/"+other+"/initrd.img*; do echo nothing >$f; done")
	id := f.rollInto("panics", other, "unavailable: 100%")
	f.untilRollout(20*time.Minute, id, mentions("failed to boot and the host fell back to "+old))
	f.afloat("rollout", "abort", id, "--reason", "it has failed")
	_, _ = f.try("host", "release", h.Name, "--reason", "the test continues") // with the two crashes, this may have quarantined it
	f.script(h, "for f in /boot/efi/*/"+other+"/initrd.img*; do cp /root/initrd $f; done")

	f.untilRollout(20*time.Minute, f.rollInto("works", other, "unavailable: 100%"), complete)
	f.reboot(h, "reboot")
	if got := f.script(h, "uname -r; bootctl status"); !strings.HasPrefix(got, other+"\n") || !strings.Contains(got, "Product: systemd-boot") {
		f.Errorf("in the end the host runs %s", got)
	}
}
