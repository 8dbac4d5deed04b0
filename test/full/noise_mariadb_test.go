package full

import (
	"fmt"
	"strings"
	"testing"
)

// mariadbWorker starts a client that exits without its database. Its parameter is the unit's dependencies.
const mariadbWorker = `dpkg -i /lab/afloat-agent.deb
systemctl disable --quiet --now mariadb.socket # it would keep the worker's connections waiting
systemctl restart mariadb
cat >/etc/systemd/system/worker.service <<'END'
[Unit]
%s
[Service]
ExecStart=/usr/bin/mariadb --skip-reconnect --execute='select sleep(1000000)'
Restart=always
[Install]
WantedBy=multi-user.target
END
systemctl enable --quiet --now worker`

// mariadbWorkerSurvives installs Debian's update of MariaDB, whose package stops the server, beside harmless updates of other packages.
// workerLog shows that the worker went down.
func mariadbWorkerSurvives(t *testing.T, dependencies, workerLog string, others ...string) {
	t.Helper()
	onlyInASuite(t)
	t.Parallel()
	f := bareContainers(t, 1, "--install=mariadb-server")
	h := f.Hosts()[0]
	build := func(version string) (debs []string) {
		for _, name := range others {
			debs = append(debs, f.deb(name, version, "", map[string]string{"usr/share/" + name + "/version": version}))
		}
		return debs
	}
	u := f.downloadUpdate("mariadb")
	a := f.newArchive(u.files(build(newApp)...)...)
	if len(others) > 0 {
		a.install(build(oldApp)...)
	}
	f.script(h, a.subscribe()+fmt.Sprintf(mariadbWorker, dependencies))
	lone := f.newLoneHost(h, "", noiseWatch, newNoiseReport(t))

	if code := lone.update(); code != 0 {
		t.Errorf("the run exited with %d", code)
	}
	f.hasVersions(u, u.newVersions, h)
	for _, name := range others {
		f.hasPackage(h, name, newApp)
	}
	if blocks := lone.blocks(); len(blocks) > 0 {
		t.Errorf("the host has the blocks %+v", blocks)
	}
	f.prints(h, "grep -ac ' upgrade mariadb-server:' /var/log/dpkg.log; systemctl is-active mariadb worker || true", "1\nactive\nactive")
	if log := f.script(h, "journalctl --unit=worker --output=cat"); !strings.Contains(log, workerLog) {
		t.Errorf("the worker's log lacks %q, so the update proves nothing:\n%s", workerLog, log)
	}
}

const startLimitHit = "Start request repeated too quickly"

func TestNoiseWorkerAfter(t *testing.T) {
	mariadbWorkerSurvives(t, "After=mariadb.service", startLimitHit)
}

func TestNoiseWorkerRequires(t *testing.T) {
	mariadbWorkerSurvives(t, "After=mariadb.service\nRequires=mariadb.service", "Stopping worker.service")
}

func TestNoiseWorkerAndOtherUpdates(t *testing.T) {
	mariadbWorkerSurvives(t, "After=mariadb.service", startLimitHit, "editor", "libtext", "tool")
}
