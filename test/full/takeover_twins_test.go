package full

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/lab"
)

// twins are two equal hosts that lack Debian's security updates and one of the package shop. afloat has taken one over.
type twins struct {
	*fleet
	ours, theirs *lab.Host
	debian       debianUpdate
}

func newTwins(t *testing.T, shopBehavior string) twins {
	t.Helper()
	f := unmanagedHosts(t, 2)
	w := twins{f, f.Hosts()[0], f.Hosts()[1], f.downloadPending()}
	// As in Debian's own packages, a service that does not start is no error of the installation.
	shop := f.deb("shop", "1.0.2", "", map[string]string{
		"DEBIAN/postinst":          "#!/bin/sh\nsystemctl restart nginx || true\n",
		"usr/share/shop/site.conf": "server { listen 8000 default_server; " + fmt.Sprintf(shopBehavior, "1.0.2") + " }\n",
	})
	f.newArchive(w.debian.files(shop)...).installShop("1.0.1")
	f.everywhere(`echo 'Unattended-Upgrade::Origins-Pattern:: "suite=` + archiveSuite + `";' >` + localAptConfig)
	f.script(w.ours, "afloat-agent install --standalone")
	return w
}

// unattendedRun is without needrestart, which would run after each of its steps.
const unattendedRun = "apt-get -qq update && NEEDRESTART_SUSPEND=1 unattended-upgrade"

// TestTakeoverBadPackage gives both updaters a package that breaks nginx. afloat runs as its timer would start it, without checks.
func TestTakeoverBadPackage(t *testing.T) {
	w := newTwins(t, shopCrashes)
	w.script(w.ours, `mkdir -p /var/lib/prometheus/node-exporter
printf '#!/bin/sh\ncat >>/var/mail/$2\n' >/usr/sbin/sendmail; chmod 755 /usr/sbin/sendmail
sed -i 's/^settle-for: 0/settle-for: 2s\nverify-within: 40s/' /etc/afloat/agent.yaml
sed 's/--watch 10m/--watch 1s/' /usr/lib/systemd/system/afloat-update.service >/etc/systemd/system/afloat-update.service
systemctl daemon-reload
systemctl start afloat-update.service`)
	w.expectOutput(w.theirs, unattendedRun+"; echo status $?; systemctl is-active nginx", "status 0", "failed")
	w.await("afloat has finished", func() bool {
		return !strings.HasPrefix(w.script(w.ours, "systemctl show -P ActiveState afloat-update.service"), "activ")
	})
	w.expectOutput(w.ours, "journalctl -o cat -u afloat-update; systemctl is-active nginx afloat-update; curl -s localhost:8000", "active\nfailed\n1.0.1")
	w.hasVersions(w.debian, w.debian.newVersions, w.Hosts()...)
	w.expectOutput(w.ours, "cat /var/lib/prometheus/node-exporter/*.prom /var/mail/root; echo exit | script -qc 'login -f root' /dev/null",
		"afloat_agent_update_failed 1", "afloat_agent_update_blocked 1", "Subject: afloat: update FAILED on h1", ".*shop", "afloat .*the last update failed")
	fmt.Printf("takeover: real updates beside the bad package: %d\n", len(w.debian.names))
}

// TestTakeoverSpeed prints the time of both updaters, one after the other, without a bad package and without settling.
func TestTakeoverSpeed(t *testing.T) {
	w := newTwins(t, shopWorks)
	seconds := func(h *lab.Host, script string) float64 {
		start := time.Now()
		w.expectOutput(h, script, "exit 0")
		return time.Since(start).Seconds()
	}
	ours, theirs := seconds(w.ours, "afloat-agent update"), seconds(w.theirs, unattendedRun)
	w.hasVersions(w.debian, w.debian.newVersions, w.Hosts()...)
	for _, h := range w.Hosts() {
		w.prints(h, "curl -s localhost:8000", "1.0.2")
	}
	fmt.Printf("takeover: %d real updates: afloat %.1f s, unattended-upgrades %.1f s, ratio %.2f (goal: at most 1.25)\n", len(w.debian.names), ours, theirs, ours/theirs)
}
