package full

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/lab"
)

// TestSoftreboot updates Debian 13's libc by turns with a soft and a full reboot, AFLOAT_ROUNDS times.
// It asserts no time. The kernel is Debian 12's, because a live patch must be built with its kernel's compiler.
func TestSoftreboot(t *testing.T) {
	rounds := countFromEnv(t, "AFLOAT_ROUNDS", "1")
	f := bootWith(t, 1, map[string]string{"fix": "../../examples/proc-version.patch"},
		slices.Concat(packagesFlags, []string{"--debian=13", "--agent-flag=--settle-for=1s", "--agent-flag=--proven-after=10s"})...)
	f.env = append(f.env, "APT_CONFIG="+debian13Lists(t).Config())
	h := f.Hosts()[0]
	f.script(h, "DEBIAN_FRONTEND=noninteractive dpkg --purge linux-image-$("+otherKernel+")") // it would need a full reboot
	f.addSiteCheck()
	f.finishes(f.start("name: fix\ntarget: {live: fix}\nwaves: [{size: 100%, soak: 0s}]\n"), complete)
	a := f.newArchive()

	for round := range rounds {
		before := f.kernelState(h)
		soft := a.timeLibcUpdate(2*round, api.BootSoft)
		if after := f.kernelState(h); after != before {
			t.Errorf("the soft reboot changed\n%s\nto\n%s", before, after)
		}
		full := a.timeLibcUpdate(2*round+1, api.BootFirmware)
		if f.kernelState(h) == before {
			t.Error("a full reboot changed nothing either, so the comparison proves nothing")
		}
		fmt.Printf("softreboot: out of rotation for a libc update: %.1f s with a soft reboot, %.1f s with a full one, ratio %.2f (target 0.5)\n", soft, full, soft/full)
	}
}

// kernelState describes what a soft reboot must keep: the boot ID, the live patch and the reboot debt.
// The inode in sysfs would change if the live patch were loaded again.
func (f *fleet) kernelState(h *lab.Host) string {
	f.Helper()
	f.until(2*time.Minute, h.Kernel.Release, "host", "debt")
	return f.script(h, `timeout 60 sh -c 'until grep "patched while running" /proc/version; do sleep 1; done'
cat /proc/sys/kernel/random/boot_id; ls -i /sys/kernel/livepatch`) + fmt.Sprint("\ndebt since ", decode[[]api.RebootDebt](f, "host", "debt")[0].Since)
}

// repackLibc writes Debian's libc6 to libc6.deb with the suffix $0 on its version, and prints that version.
// Each turn needs an update, and Debian's archive has at most one.
const repackLibc = `apt-get -qq download libc6
dpkg-deb --raw-extract libc6_*.deb files
sed -i "/^Version:/s/$/$0/" files/DEBIAN/control
dpkg-deb --build -Zgzip files libc6.deb >&2
dpkg-deb --field libc6.deb Version`

// mappedLibc prints the inode of each libc that a process maps.
const mappedLibc = `cat /proc/[0-9]*/maps 2>/dev/null | awk '/libc\.so/ {print $5}' | sort -u`

// timeLibcUpdate updates libc on the only host, and returns its seconds out of rotation.
func (a *archive) timeLibcUpdate(turn int, way api.BootWay) float64 {
	h, dir := a.Hosts()[0], a.TempDir()
	version := a.local(dir, "sh", "-ec", repackLibc, fmt.Sprint("+lab", turn))
	a.publish(dir + "/libc6.deb")
	a.script(h, a.subscribe())
	old := a.script(h, mappedLibc)
	a.awaitUpdate(version)
	a.script(h, untilIdle)
	a.must(a.Proxy().WaitAllUp(a.Context()))
	var d api.RolloutDetail
	out := a.timeOutOfRotation(func() {
		d = a.finishes(a.start(fmt.Sprintf(debianPolicy+"softReboot: %t\n", way, "name="+h.Name, way == api.BootSoft)), complete)
		a.must(a.Proxy().WaitAllUp(a.Context()))
	})
	a.Log(a.script(h, fmt.Sprintf("journalctl -q -o short-precise --since=-%.0fs _PID=1 + _SYSTEMD_UNIT=afloat-agent.service --grep='msg=|finished in|Soft-reboot'", out.Seconds()+10)))
	a.tookWay(d, h, way, "")
	if got, want := a.script(h, mappedLibc), a.script(h, "stat -Lc %i /lib/*/libc.so.6"); got != want || got == old {
		a.Errorf("processes map libc from the inodes %q; the old library was %s, and the new one is %s", got, old, want)
	}
	a.runsNoReplacedCode(h)
	a.script(h, "test ! -e /run/reboot-required")
	return out.Seconds()
}
