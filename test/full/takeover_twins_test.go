package full

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/agent/alone"
	"github.com/afloat-project/afloat/internal/lab"
)

// twins are equal hosts that lack Debian's security updates and one of the package shop. afloat has taken the first over.
type twins struct {
	*fleet
	ours, theirs *lab.Host
	debian       debianUpdate
}

func newTwins(t *testing.T, hosts int, shopBehavior string) twins {
	t.Helper()
	f := unmanagedHosts(t, hosts)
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
	w := newTwins(t, 2, shopCrashes)
	w.script(w.ours, `mkdir -p /var/lib/prometheus/node-exporter
printf '#!/bin/sh\ncat >>/var/mail/$2\n' >/usr/sbin/sendmail; chmod 755 /usr/sbin/sendmail
sed -i 's/^settle-for: 0/settle-for: 2s\nverify-within: 40s/' /etc/afloat/agent.yaml
`+watchBriefly+"systemctl start afloat-update.service")
	w.expectOutput(w.theirs, unattendedRun+"; echo status $?; systemctl is-active nginx", "status 0", "failed")
	run := w.awaitRun(w.ours, "", alone.Incomplete)
	w.await("afloat's service has ended", func() bool {
		return w.script(w.ours, "systemctl show -P ActiveState afloat-update.service") == "failed"
	})
	w.expectOutput(w.ours, "systemctl is-active nginx afloat-update; curl -s localhost:8000", "active\nfailed\n1.0.1")
	w.hasVersions(w.debian, w.debian.newVersions, w.Hosts()...)
	w.expectOutput(w.ours, "cat /var/lib/prometheus/node-exporter/*.prom /var/mail/root; echo exit | script -qc 'login -f root' /dev/null",
		"afloat_agent_update_failed 1", "afloat_agent_update_blocked 1", "Subject: afloat: update FAILED on h1", ".*shop", "afloat .*the last update failed")
	fmt.Printf("takeover: %d real updates and a bad package: afloat %s, in %.0f s\n", len(w.debian.names), run.Summary(), run.Ended.Sub(run.Started).Seconds())
}

// TestTakeoverSpeed prints the time of both updaters, without a bad package and without settling. They start
// together, so that other load slows both alike. A third host has unattended-upgrades in its fastest setting.
func TestTakeoverSpeed(t *testing.T) {
	scripts := []string{"afloat-agent update", unattendedRun, unattendedRun + " --no-minimal-upgrade-steps"}
	w := newTwins(t, len(scripts), shopWorks)
	seconds := make([]float64, len(scripts))
	var running sync.WaitGroup
	for i, h := range w.Hosts() {
		running.Go(func() {
			start := time.Now()
			out, err := h.Script(t.Context(), "exec 2>&1\n"+scripts[i])
			seconds[i] = time.Since(start).Seconds()
			t.Log(out)
			if err != nil {
				t.Error(err)
			}
		})
	}
	running.Wait()
	w.hasVersions(w.debian, w.debian.newVersions, w.Hosts()...)
	for _, h := range w.Hosts() {
		w.prints(h, "curl -s localhost:8000", "1.0.2")
	}
	fmt.Printf("takeover: %d real updates: afloat %.1f s, unattended-upgrades %.1f s, ratio %.2f (goal: at most 1.25)\n", len(w.debian.names), seconds[0], seconds[1], seconds[0]/seconds[1])
	fmt.Printf("takeover: unattended-upgrades without MinimalSteps %.1f s, ratio %.2f\n", seconds[2], seconds[0]/seconds[2])
}
