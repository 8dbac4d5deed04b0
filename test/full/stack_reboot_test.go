package full

import (
	"slices"
	"testing"
)

// networkAtBoot sets up a route and a firewall, now and at each boot. It removes them at
// shutdown, because a container's network namespace outlasts its reboot.
const networkAtBoot = `cat >/etc/network.sh <<'END'
ip route add blackhole 10.244.1.0/24
nft 'add table inet filter; add chain inet filter input { type filter hook input priority 0; }; add rule inet filter input tcp dport 9001 drop'
END
printf '[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=sh -e /etc/network.sh\nExecStop=-ip route flush 10.244.1.0/24\nExecStop=nft flush ruleset\n[Install]\nWantedBy=multi-user.target\n' >/etc/systemd/system/site-network.service
systemctl enable --quiet --now site-network`

// TestStackReboot compares hosts across a reboot. The control is a reboot after which everything is back.
func TestStackReboot(t *testing.T) {
	const (
		reboots = "\ntarget: {reboot: always}\nunavailable: 2\n"
		intact  = "ip route | grep -q 10.244.1.0; nft list ruleset | grep -q 9001; " + appAnswers
	)
	f := stackFleet(t, 2, smallImage)
	f.newArchive().install(f.app(oldApp, app{program: appListens, postinst: appStarts}))
	f.everywhere(networkAtBoot)
	f.makeRebootable()
	before := f.bootIDs()
	f.rests(f.start("name: control"+reboots+shortWaves(0)), f.allDone())
	if slices.ContainsFunc(f.bootIDs(), func(id string) bool { return slices.Contains(before, id) }) {
		t.Fatal("the control has not rebooted every host")
	}

	f.everywhere(intact + "\n: >/etc/network.sh")
	d := f.holdsWithOneHostDown(f.start("name: loses"+reboots+shortWaves(0)), intact)
	for _, lost := range []string{"route:10.244.1.0/24", "chain:inet/filter/input"} {
		if !mentions(lost).met(d) {
			t.Errorf("no reason names %s:\n%s", lost, reasons(d))
		}
	}
}
