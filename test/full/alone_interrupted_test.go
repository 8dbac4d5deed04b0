package full

import (
	"fmt"
	"testing"

	"github.com/afloat-project/afloat/internal/agent/alone"
)

// TestAloneCallerRestarted starts a run from a daemon, which its own package then restarts.
func TestAloneCallerRestarted(t *testing.T) {
	f := containers(t, 1, "--bare")
	h := f.Hosts()[0]
	manager := func(version, script string) string {
		return f.deb("manager", version, "", map[string]string{"DEBIAN/postinst": "#!/bin/sh\n" + script + "\n"})
	}
	f.newArchive(manager("2", "systemctl restart manager")).install(manager("1", "true"))
	f.script(h, `dpkg -i /lab/afloat-agent.deb; echo 'settle-for: 1s' >>/etc/afloat/agent.yaml
printf '[Service]\nSyslogIdentifier=afloat-agent\nExecStart=/bin/sh -c "mkdir /run/once && afloat-agent update; sleep infinity"\n' >/etc/systemd/system/manager.service
systemctl start manager`)
	f.awaitRun(h, "", alone.Done)
	f.hasPackage(h, "manager", "2")
}

// TestAloneShutdownWaits reboots a host whose package has more work left than systemd waits for by default.
func TestAloneShutdownWaits(t *testing.T) {
	f := containers(t, 1, "--bare")
	h := f.Hosts()[0]
	slow := f.deb("notes", "2", "", map[string]string{"DEBIAN/postinst": "#!/bin/sh\necho begun >>/root/script; sleep 12; echo ended >>/root/script\n"})
	f.newArchive(slow).install(f.notes("1"))
	f.script(h, `dpkg -i /lab/afloat-agent.deb; echo 'settle-for: 0' >>/etc/afloat/agent.yaml
echo DefaultTimeoutStopSec=2 >>/etc/systemd/system.conf; systemctl daemon-reexec
afloat-agent install --standalone
systemd-run afloat-agent update; timeout 300 sh -c 'until [ -e /root/script ]; do sleep 0.2; done'`)
	f.reboot(h, "systemd-run --on-active=1s --timer-property=AccuracySec=1ms systemctl reboot")
	f.awaitRun(h, "", alone.Done)
	f.prints(h, "cat /root/script", "begun\nended")
}

// stoppingService returns a package that stops its service while it is unpacked. Its scripts kill the agent once for each version.
func (f *fleet) stoppingService(name, version string) string {
	kill := fmt.Sprintf("#!/bin/sh\nif [ -e /run/kills ] && mkdir /run/kills/%s-%s-%%s; then pkill -9 -x afloat-agent; fi\n", name, version)
	return f.deb(name, version, "", map[string]string{
		"DEBIAN/prerm":    fmt.Sprintf(kill, "prerm") + "systemctl stop " + name + "\n",
		"DEBIAN/postinst": fmt.Sprintf(kill, "postinst") + "systemctl daemon-reload; systemctl enable --now " + name + "\n",
		"usr/lib/systemd/system/" + name + ".service": "[Service]\nExecStart=/bin/sleep infinity\n[Install]\nWantedBy=multi-user.target\n",
	})
}

// TestAloneKilledBetweenSteps kills the agent in each step of an installation and of its undo, so that another one starts the next.
func TestAloneKilledBetweenSteps(t *testing.T) {
	f := containers(t, 1, "--bare")
	h := f.Hosts()[0]
	old := []string{f.stoppingService("db", "1"), f.stoppingService("mail", "1"), f.notes("1")}
	f.newArchive(append(old, f.stoppingService("db", "2"), f.stoppingService("mail", "2"), f.notes("2"))...).install(old...)
	f.script(h, "dpkg -i /lab/afloat-agent.deb; echo 'settle-for: 1s' >>/etc/afloat/agent.yaml; mkdir /run/kills")
	const resume = "; for _ in 1 2 3 4 5; do [ ! -e /var/lib/afloat/pending-run.json ] || afloat-agent update --resume || true; done\n"
	const state = "dpkg-query -W -f '${Version}${db:Status-Abbrev}' db mail notes; systemctl is-active db mail | xargs; afloat-agent history | head -n 1"
	f.expectOutput(h, "afloat-agent update || echo killed"+resume+state, "killed", "2ii 2ii 2ii active active", "Result: done")
	f.expectOutput(h, "afloat-agent undo db || echo killed"+resume+state, "killed", "1ii 2ii 2ii active active", "Result: done")
}
