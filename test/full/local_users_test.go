package full

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/agent/alone"
	"github.com/afloat-project/afloat/internal/lab"
	"github.com/afloat-project/afloat/internal/model/software"
	"github.com/afloat-project/afloat/test/compat/compattest"
)

// crowdedImage has common programs with a built-in configuration test, and those that run users' jobs.
const crowdedImage = "--install=apache2,at,bind9,cron,haproxy,openssh-server,php-fpm,postfix,postgresql,prometheus-node-exporter,systemd-coredump,unbound"

// breached is the exit status of a case whose attack has worked.
const breached = 99

// safeInRelease are the cases that release 0.3.0 passes too.
var safeInRelease = []string{"agent-files", "real-dumps", "real-faults", "real-logs", "unrestarted-test"}

// crowdedHost returns a container with real services, an ordinary user, and no agent yet.
func crowdedHost(t *testing.T) (*fleet, *lab.Host) {
	t.Helper()
	onlyInASuite(t)
	t.Parallel()
	f := containers(t, 1, "--bare", crowdedImage)
	h := f.Hosts()[0]
	f.script(h, `systemctl is-system-running --wait || true
useradd -m plain
printf 'server:\n port: 5301\n' >/etc/unbound/unbound.conf.d/port.conf
systemctl reset-failed
systemctl restart unbound named`)
	return f, h
}

// attackLocally runs each script of testdata/local-users, and compares its exit status.
func (f *fleet) attackLocally(h *lab.Host, agent string, want func(name string) int) {
	f.Helper()
	const dir = "testdata/local-users/"
	f.put(h, "lib.sh", dir+"lib.sh")
	var programs []string
	for _, p := range software.Programs() {
		programs = append(programs, p.Executables...)
	}
	f.writeOn(h, "/root/programs", strings.Join(programs, "\n"))
	files, err := filepath.Glob(dir + "*.sh")
	f.must(err)
	ran, breaches := 0, 0
	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), ".sh")
		if name == "lib" {
			continue
		}
		f.put(h, "case.sh", file)
		f.Run(name, func(t *testing.T) {
			out, err := h.Exec(t.Context(), "bash", "-c", "exec 2>&1; . /root/lib.sh; . /root/case.sh")
			if err != nil || out.Code != want(name) {
				t.Errorf("exit status %d (%v), want %d:\n%s", out.Code, err, want(name), out.Stdout)
			}
			ran++
			if out.Code == breached {
				breaches++
			}
		})
	}
	fmt.Printf("attack: local users against %s: %d of %d cases are breaches\n", agent, breaches, ran)
}

// TestLocalUsers has an ordinary user and each service's user attack the packaged agent. The
// same host then takes Debian's pending updates.
func TestLocalUsers(t *testing.T) {
	f, h := crowdedHost(t)
	f.script(h, "dpkg -i /lab/afloat-agent.deb")
	f.attackLocally(h, "this build", func(string) int { return 0 })

	t.Run("debian-updates", func(t *testing.T) {
		f := &fleet{t, f.Lab, f.env}
		pending := f.downloadPending()
		f.script(h, "cp /usr/share/afloat-agent/agent.yaml /etc/afloat\n"+f.newArchive(pending.files()...).subscribe())
		f.runsAlone(h, alone.Done, "update")
		f.hasVersions(pending, pending.newVersions, h)
		f.script(h, "for unit in apache2 atd cron haproxy named nginx php8.2-fpm postfix@- postgresql@15-main ssh unbound; do systemctl is-active $unit; done")
		fmt.Printf("attack: the same host then installed %d of Debian's pending updates, with default settings\n", len(pending.names))
	})
}

// TestLocalUsersControl shows that the attacks work, against the agent and the hooks of release 0.3.0.
func TestLocalUsersControl(t *testing.T) {
	const release = "2452c9b0"
	f, h := crowdedHost(t)
	program, err := compattest.Agent(release)
	f.must(err)
	top := f.local("", "git", "rev-parse", "--show-toplevel")
	f.put(h, "old.deb", f.agentPackage("0.3.0", fmt.Sprintf("cp '%s' usr/bin/afloat-agent\ngit -C '%s' archive %s:packaging examples | tar -x -C usr/share/afloat-agent", program, top, release)))
	f.script(h, "dpkg -i /root/old.deb")
	f.attackLocally(h, "0.3.0 (the control)", func(name string) int {
		if slices.Contains(safeInRelease, name) {
			return 0
		}
		return breached
	})
}
