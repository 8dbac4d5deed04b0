package full

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// hang makes an initrd that does nothing, for ever. The watchdog waits for a minute and a half in each of its two stages.
const hang = `cd "$(mktemp -d)" && printf '#!/bin/sh\necho hanging\nwhile :; do /bin/sleep 1000; done\n' >init && chmod 755 init &&
cp -L --parents /bin/sh /bin/sleep $(ldd /bin/sh /bin/sleep | grep -o '/lib[^ ]*' | sort -u) . &&
find . | cpio --quiet -o -H newc >/boot/initrd.img-%[1]s
echo 'watchdog 90000' >/boot/grub/custom.cfg`

// lonely keeps the guest from its server, on one kernel.
const lonely = `cat >/etc/systemd/system/lonely.service <<EOF
[Unit]
ConditionKernelVersion=%[1]s
Before=afloat-agent.service
After=systemd-networkd.service
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=ip route add blackhole 10.0.2.2/32
[Install]
WantedBy=multi-user.target
EOF
systemctl -q enable lonely`

// lame is a check that only one kernel passes.
const lame = `mkdir -p /etc/afloat/checks.d
printf '#!/bin/sh\n[ "$(uname -r)" = %[2]s ] || { echo the web server does not answer; exit 1; }\n' >/etc/afloat/checks.d/web
chmod 755 /etc/afloat/checks.d/web`

// TestRebootThatFails ends on the kernel from before each time, without anybody's help, and the
// server knows why. It has failed, so the next host is not tried.
func TestRebootThatFails(t *testing.T) {
	f := boot(t, 1, "--agent-flag=--verify-within=3m")
	h := f.Hosts()[0]
	old, other := f.script(h, "uname -r"), f.script(h, otherKernel)
	f.script(h, "cp /boot/initrd.img-"+other+" /root/initrd")
	for _, tc := range []struct{ name, breaks, reason string }{
		{"no-initrd", "rm /boot/initrd.img-%[1]s", "has no initrd"},
		{"panics", "echo nothing >/boot/initrd.img-%[1]s", "failed to boot and the host fell back to " + old},
		{"hangs", hang, "failed to boot and the host fell back to " + old},
		{"finds-no-server", lonely, "the server is unreachable"},
		{"fails-its-check", lame, "check web: the web server does not answer"},
	} {
		f.script(h, fmt.Sprintf(tc.breaks+"\n#%[1]s%[2]s", other, old))
		start := time.Now()
		id := f.rollInto(tc.name, other, "unavailable: 100%")
		if why := reasons(f.untilRollout(20*time.Minute, id, hostFailed("cannot reboot the host"))); !strings.Contains(why, tc.reason) {
			t.Errorf("%s: the server does not know %q, but\n%s", tc.name, tc.reason, why)
		}
		if got := f.script(h, "uname -r; grub-editenv list"); !strings.HasPrefix(got, old+"\n") || !strings.Contains(got, old+"-advanced") {
			t.Errorf("%s: the host runs and boots %s", tc.name, got)
		}
		if tc.breaks == hang && !strings.Contains(f.console(h), "hanging") {
			t.Errorf("%s: the initrd did not start", tc.name)
		}
		t.Logf("%s: back on the old kernel after %.0f s", tc.name, time.Since(start).Seconds())
		f.afloat("rollout", "abort", id, "--reason", "it has failed")
		_, _ = f.try("host", "release", h.Name, "--reason", "the test goes on") // the third failure in a row has quarantined it
		f.script(h, "cp /root/initrd /boot/initrd.img-"+other+"; rm -f /boot/grub/custom.cfg /etc/afloat/checks.d/web; systemctl -q disable lonely || true")
	}
}

// TestRebootCutOff takes the host's power away while the new kernel's package is installed. It comes
// back on the old one, and touches nothing more until a person has mended the packages.
func TestRebootCutOff(t *testing.T) {
	f := boot(t, 1)
	h := f.Hosts()[0]
	old, other := f.script(h, "uname -r"), f.script(h, otherKernel)
	f.script(h, "DEBIAN_FRONTEND=noninteractive apt-get purge -qy linux-image-"+other+" >&2 && apt-get -q update >&2")
	id := f.rollInto("cut-off", other, "unavailable: 100%")
	f.script(h, "timeout 15m sh -c 'until pgrep mkinitramfs; do sleep 0.2; done'")
	f.afloat("lab", "fault", h.Name, "power-off")
	f.afloat("lab", "fault", h.Name, "power-on")
	f.untilRollout(20*time.Minute, id, mentions("the host has half-installed packages"))
	if got := f.script(h, "uname -r"); got != old {
		t.Errorf("the host runs %s, want %s", got, old)
	}
	f.afloat("rollout", "abort", id, "--reason", "its packages need a person")
	f.script(h, "DEBIAN_FRONTEND=noninteractive dpkg --configure -a >&2")
	f.untilRollout(30*time.Minute, f.rollInto("again", other, "unavailable: 100%"), complete)
	if got := f.script(h, "uname -r"); got != other {
		t.Errorf("after the packages were mended the host runs %s, want %s", got, other)
	}
}
