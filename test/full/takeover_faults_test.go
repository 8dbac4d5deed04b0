package full

import "testing"

// TestTakeoverFaults puts a host that updates itself through the accidents of a long life.
func TestTakeoverFaults(t *testing.T) {
	f := unmanagedHosts(t, 1)
	h := f.Hosts()[0]
	a := f.newArchive(f.notes("2"))
	a.install(f.notes("1"))
	f.script(h, `echo 'standalone: {updates: security, origins: [], schedule: ["*-02-29"], delay: 0}' >>/etc/afloat/agent.yaml
mkdir -p /var/lib/prometheus/node-exporter /etc/motd.d
printf '#!/bin/sh\ncat >>/tmp/mail\n' >/usr/sbin/sendmail; chmod 755 /usr/sbin/sendmail
sed 's/--watch 10m//' /usr/lib/systemd/system/afloat-update.service >/run/systemd/system/afloat-update.service
afloat-agent install --standalone`)
	for _, command := range []string{"update", "update --dry-run", "undo notes", "unblock notes", "history", "install --standalone"} {
		f.expectOutput(h, "setpriv --reuid=65534 afloat-agent "+command+"; rm /tmp/mail || echo no mail", "hint: run this command as root", "no mail")
	}

	// The timer's run is killed while the host is drained.
	f.expectOutput(h, `mkdir -p /etc/afloat/drain.d /etc/afloat/return.d; cd /etc/afloat
printf '#!/bin/sh\ntouch /run/drained\nsystemctl kill -s KILL afloat-update || true\n' >drain.d/kill
printf '#!/bin/sh\nmv /run/drained /run/returned\n' >return.d/mark
chmod 755 drain.d/kill return.d/mark
systemctl start afloat-update
timeout 90 sh -c 'until [ -e /run/returned ]; do sleep 0.5; done' && echo returned
rm drain.d/kill return.d/mark; journalctl -o cat -u 'afloat-update*'`, "returned")
	f.expectOutput(h, "afloat-agent update & afloat-agent update; wait", "Result: done", "Result: unchanged")

	// The new schedule has had an event since the last run, but must not fire at once.
	f.expectOutput(h, `systemctl stop afloat-update.timer; systemctl reset-failed; afloat-agent status
touch -d '3 days ago' /var/lib/systemd/timers/stamp-afloat-update.timer; systemctl start afloat-update.timer
sed -i "s/[*]-02-29/$(date -d '1 hour ago' +%H:%M)/" /etc/afloat/agent.yaml; afloat-agent update --dry-run
before=$(cat /var/lib/afloat/runs.json); afloat-agent install --standalone; sleep 2
systemctl is-active afloat-update || [ "$before" != "$(cat /var/lib/afloat/runs.json)" ] || echo not fired`,
		"warning: afloat-update.timer is stopped", "  afloat-update.timer does not match", "not fired")

	// The host loses its source of security updates, and an undo must not hide that.
	const gauges = "cat /var/lib/prometheus/node-exporter/*.prom"
	f.script(h, `mkdir -p /srv/other; cd /srv/other; printf 'Package: other\nVersion: 1\nArchitecture: all\nFilename: x\nSize: 1\n' >Packages
rm -f /etc/apt/sources.list.d/*; echo 'deb [trusted=yes] file:/srv/other ./' >/etc/apt/sources.list`)
	f.expectOutput(h, "afloat-agent update", "  apt has no source of security updates", "exit 2")
	f.expectOutput(h, "touch /etc/afloat/stop; afloat-agent update; rm /etc/afloat/stop; afloat-agent undo notes; "+gauges, "Result: done", "afloat_agent_update_failed 1")

	f.expectOutput(h, `full='/var/lib/prometheus/node-exporter /etc/motd.d /var/lib/afloat'
for d in $full; do mount -t tmpfs -o size=64k none $d; done
echo old >/var/lib/prometheus/node-exporter/afloat-update.prom
for d in $full; do cat /dev/zero >$d/.fill; done
afloat-agent update; `+gauges+`; umount $full; rm -f /etc/motd.d/afloat; echo exit | script -qc 'login -f root' /dev/null`,
		"afloat_agent_update_failed 1", "afloat .*the last update failed")

	f.put(h, "old.deb", f.deb("afloat-agent", "0.0.1", "", map[string]string{"usr/bin/afloat-agent": "#!/bin/sh\necho unknown command >&2; exit 1\n"}))
	f.expectOutput(h, "dpkg -i /root/old.deb; systemctl is-active afloat-update.timer; "+aptPeriodic, "inactive", "ON='1'")
}
