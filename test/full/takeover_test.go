package full

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/lab"
)

// unmanagedHosts brings up containers on which unattended-upgrades is enabled, and the agent is only installed.
func unmanagedHosts(t *testing.T, hosts int) *fleet {
	t.Helper()
	f := containers(t, hosts, "--bare", "--install=dnf,needrestart,rpm,unattended-upgrades")
	// apt's daily script cannot run, so that only the test starts an update.
	f.everywhere(`dpkg -i /lab/afloat-agent.deb
echo 'settle-for: 0' >>/etc/afloat/agent.yaml
chmod a-x /usr/lib/apt/apt.systemd.daily
systemctl unmask apt-daily-upgrade.timer
systemctl enable --now apt-daily-upgrade.timer`)
	return f
}

func (f *fleet) writeOn(h *lab.Host, path, text string) {
	f.Helper()
	f.must(h.Put(f.Context(), path, 0o644, []byte(text+"\n")))
}

const (
	localAptConfig = "/etc/apt/apt.conf.d/52unattended-upgrades-local"
	aptPeriodic    = "apt-config shell ON APT::Periodic::Unattended-Upgrade"
	// updaterState prints all that decides whether another updater runs.
	updaterState = `find /etc/apt /etc/dnf -type f | sort | xargs sha256sum
ls /etc/systemd/system/timers.target.wants
systemctl list-units --type=timer --state=active --plain --no-legend | cut -d' ' -f1`
)

// TestTakeoverLifecycle follows one host through a refusal, the takeover, an upgrade, the removal and a join.
func TestTakeoverLifecycle(t *testing.T) {
	f := unmanagedHosts(t, 1)
	h := f.Hosts()[0]
	f.newArchive(f.shop("1.0.2", shopWorks), f.deb("db", "2", "", map[string]string{})).install(f.shop("1.0.1", shopWorks), f.deb("db", "1", "", map[string]string{}))
	f.writeOn(h, localAptConfig, `Unattended-Upgrade::Package-Blacklist { "linux-(?!libc)"; };`)
	before := f.script(h, updaterState)
	f.expectOutput(h, "afloat-agent install --standalone", "afloat-agent: cannot take over .*Package-Blacklist", "exit 1")
	f.prints(h, updaterState, before)

	f.writeOn(h, localAptConfig, `Unattended-Upgrade { Package-Blacklist { "db"; }; Update-Days { "Tue"; "Thu"; };
Automatic-Reboot "true"; Automatic-Reboot-Time "02:30"; Remove-Unused-Dependencies "true"; };`)
	f.writeOn(h, "/etc/systemd/system/apt-daily-upgrade.timer.d/override.conf", "[Timer]\nOnCalendar=\nOnCalendar=01:15\nRandomizedDelaySec=0")
	f.writeOn(h, "/etc/needrestart/conf.d/list.conf", "$nrconf{restart} = 'l';")
	before = f.script(h, "systemctl daemon-reload\n"+updaterState)
	f.expectOutput(h, "afloat-agent install --standalone --print", "  Remove-Unused-Dependencies", "  Restarts: none", "exit 0")
	f.prints(h, updaterState, before)
	const timers = "systemctl show -p TimersCalendar -p ActiveState afloat-update.timer afloat-update-reboot.timer\n" + aptPeriodic
	for _, step := range []string{"afloat-agent install --standalone", "afloat-agent install --standalone", "dpkg -i /lab/afloat-agent.deb"} {
		f.expectOutput(h, step+" && "+timers, `.*Tue,Thu \S+ 01:15:00.*\nActiveState=active`, `.* 02:30:00.*\nActiveState=active`, "ON='0'")
	}
	f.script(h, "systemd-analyze verify /usr/lib/systemd/system/afloat-update*.service")
	f.expectOutput(h, "afloat-agent update --dry-run", "afloat-agent: .*matches none of its archives", "exit 1")
	f.script(h, "dpkg --remove afloat-agent")
	f.prints(h, updaterState, before)

	// apt reads this file last, so only its timer can turn unattended-upgrades off.
	f.writeOn(h, "/etc/apt/apt.conf", `APT::Periodic::Unattended-Upgrade "1";`)
	f.expectOutput(h, "dpkg -i /lab/afloat-agent.deb && afloat-agent install --standalone && systemctl is-active apt-daily-upgrade.timer", "inactive")
	f.startServer()
	f.expectOutput(h, f.joinLine()+" && systemctl is-active afloat-update.timer afloat-agent", "Turning afloat-update.timer off", "inactive\nactive")
	f.script(h, "dpkg --purge afloat-agent; rm /etc/apt/apt.conf")
	f.prints(h, updaterState, before)

	f.script(h, "dpkg -i /lab/afloat-agent.deb")
	f.expectOutput(h, f.joinLine()+" --name script", "warning: unattended-upgrades stays on", `warning: rollouts ignore the exclusions .*\(db\*\)`, "exit 0")
	f.prints(h, updaterState, before)
	f.expectOutput(h, "afloat-agent install --takeover && "+aptPeriodic, "ON='0'")

	f.script(h, "dpkg --purge afloat-agent; dpkg -i /lab/afloat-agent.deb; echo 'settle-for: 0' >>/etc/afloat/agent.yaml")
	f.expectOutput(h, fmt.Sprintf("echo y | script -qec '%s --name asked' /dev/null && %s", f.joinLine("--label=case=asked"), aptPeriodic), "Turn it off", "ON='0'")
	f.soon("the host reports its updates", func() bool {
		out, _ := f.try("updates", "--select", "case=asked") // it may fail until then
		return strings.Contains(out, "1.0.2")
	})
	f.rests(f.start(fmt.Sprintf(atOncePolicy, "all")+"select: case=asked\n"), atRest)
	f.prints(h, "dpkg-query --show db shop", "db\t1\nshop\t1.0.2")
}

// joinLine returns the line that an administrator pastes on a host, with a new token.
func (f *fleet) joinLine(tokenFlags ...string) string {
	f.Helper()
	var token api.CreatedToken
	out := f.local("", "../../bin/afloat", append([]string{"token", "create", "--mode=act", "-o=json"}, tokenFlags...)...)
	f.must(json.Unmarshal([]byte(out), &token))
	return fmt.Sprintf("afloat-agent join --server %s --token %s --packages --reboots", token.Server, token.Token)
}
