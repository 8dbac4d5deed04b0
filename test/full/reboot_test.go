package full

import (
	"strings"
	"testing"
)

// entries finds the ids of GRUB's entries for the two kernels, the one that runs first.
const entries = `
id() { sed -n "s/.*menuentry_id_option '\(gnulinux-$1-advanced-[^']*\)'.*/\1/p" /boot/grub/grub.cfg; }
menu=$(sed -n "s/^submenu.*menuentry_id_option '\([^']*\)'.*/\1/p" /boot/grub/grub.cfg)
for kernel in $(uname -r) $(ls /lib/modules | grep -vx "$(uname -r)"); do echo "$menu>$(id "$kernel")"; done`

// TestRebootOnce: GRUB boots an entry once, and the default one after it, whether the entry
// was good, panicked or hung. Nobody helps the guest.
func TestRebootOnce(t *testing.T) {
	f := boot(t, 1)
	h := f.Hosts()[0]
	old := f.script(h, "uname -r")
	if old != h.Kernel.Release {
		t.Errorf("the guest boots %s, want %s", old, h.Kernel.Release)
	}

	other := strings.Split(f.script(h, entries), "\n")[1]
	took := f.reboot(h, "grub-reboot '"+other+"'; reboot")
	if got := f.script(h, "uname -r"); got == old || !strings.Contains(other, got) {
		t.Errorf("after grub-reboot %s the guest runs %s", other, got)
	}
	t.Logf("the other kernel: %.0f s", took.Seconds())

	for _, bad := range []struct {
		name, parameters, more string
		sign                   string // on the console
	}{
		{"panics", "", "", "Kernel panic - not syncing: VFS: Unable to mount root fs"},
		{"hangs", "rdinit=/bin/cat", "initrd /boot/initrd.img-$(uname -r)\n  watchdog 40000", "Booting `bad'"},
	} {
		took := f.reboot(h, `cat >/boot/grub/custom.cfg <<EOF
menuentry bad --id bad {
  linux /boot/vmlinuz-$(uname -r) root=/dev/vda1 ro console=ttyS0 panic=5 lab.bad `+bad.parameters+`
  `+bad.more+`
}
EOF
grub-reboot bad
reboot`)
		if got := f.script(h, "uname -r; cat /proc/cmdline"); !strings.HasPrefix(got, old+"\n") || strings.Contains(got, "lab.bad") {
			t.Errorf("after a kernel that %s the guest runs %s", bad.name, got)
		}
		if next := f.script(h, "grub-editenv list | sed -n s/^next_entry=//p"); next != "" {
			t.Errorf("after a kernel that %s the next boot is to be %s", bad.name, next)
		}
		if log, err := h.ConsoleLog(); err != nil || !strings.Contains(log, bad.sign) {
			t.Errorf("of a kernel that %s the console lacks %q (%v)", bad.name, bad.sign, err)
		}
		t.Logf("a kernel that %s, and back: %.0f s", bad.name, took.Seconds())
	}
}
