package full

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/afloat-project/afloat/internal/agent/alone"
	"github.com/afloat-project/afloat/internal/model/restart"
)

// backupAndDeployment starts a job that waits until dpkg has configured Redis. It then restarts the shop, and stops
// Redis until /run/backup-ends exists.
const backupAndDeployment = `cat >/etc/systemd/system/shop.service <<'END'
[Service]
ExecStart=/bin/sleep infinity
ExecStartPre=/bin/sleep 1
[Install]
WantedBy=multi-user.target
END
systemctl enable --quiet --now shop
cat >/root/backup <<'END'
until grep -q ' status installed redis-server:' /var/log/dpkg.log; do sleep 0.1; done
sleep 0.3
systemctl stop redis-server
systemctl show --property=InactiveExitTimestampMonotonic redis-server >/run/last-start
systemctl restart shop
pgrep -x apt-get >/run/apt-runs
touch /run/backup-runs
until [ -e /run/backup-ends ]; do sleep 0.2; done
END
: >/var/log/dpkg.log
systemd-run --quiet --unit=backup sh /root/backup`

// TestNoiseBackupOfUpdatedStore installs Debian's update of Redis. A backup stops Redis right after its package has
// restarted it, while another package's trigger keeps apt running.
func TestNoiseBackupOfUpdatedStore(t *testing.T) {
	onlyInASuite(t)
	t.Parallel()
	f := bareContainers(t, 1, noiseImage)
	h := f.Hosts()[0]
	f.put(h, "indexer.deb", f.deb("indexer", oldApp, "", map[string]string{
		"DEBIAN/triggers": "interest-noawait /usr/bin\n",
		"DEBIAN/postinst": "#!/bin/sh\n[ \"$1\" = triggered ] && tail -n 50 /var/log/dpkg.log | grep -q ' status installed redis-server:' || exit 0\n" +
			"timeout 60 sh -c 'until [ -e /run/backup-runs ]; do sleep 0.1; done'\n",
	}))
	u := f.downloadUpdate("redis")
	f.script(h, "dpkg -i /lab/afloat-agent.deb /root/indexer.deb\nsystemctl start redis-server\n"+f.newArchive(u.files()...).subscribe()+backupAndDeployment)
	f.pause(serviceAge)

	out, err := h.Exec(t.Context(), "afloat-agent", "update", "-o=json", "--settle-for=1s", "--verify-within=30s")
	f.must(err)
	var run alone.Run
	f.must(json.Unmarshal([]byte(out.Stdout), &run))
	t.Logf("the run exited with %d\n%s%s%s", out.Code, out.Stderr, run.Details(), run.Summary())

	f.script(h, "[ -s /run/apt-runs ]")
	f.hasVersions(u, u.newVersions, h)
	f.prints(h, "grep -ac ' upgrade redis-server:' /var/log/dpkg.log", "1")
	f.script(h, "systemctl show --property=InactiveExitTimestampMonotonic redis-server | cmp /run/last-start")
	if run.Outcome == alone.Broken || len(run.Blocked) > 0 {
		t.Errorf("the run is %s, and has blocked %v", run.Outcome, run.Blocked)
	}
	shopWasDown := slices.ContainsFunc(run.Downtime, func(o restart.Outage) bool { return o.Unit == "shop.service" })
	if shopWasDown || slices.Contains(run.Restarted, "shop.service") {
		t.Errorf("the deployment is on the run's record: restarted %q, down %+v", run.Restarted, run.Downtime)
	}
	f.script(h, "touch /run/backup-ends; systemctl start redis-server; redis-cli ping")
	f.runsAlone(h, alone.Unchanged, "update")
}
