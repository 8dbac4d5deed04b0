// Package systemdtest runs a real systemd for tests.
package systemdtest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/base/polltest"
)

// private runs a real systemd in its own namespaces. As process 1 it would act as a system manager.
const private = `set -e
mount --make-rprivate /
umount -R /sys/fs/cgroup
mount -t cgroup2 none /sys/fs/cgroup
mount -t tmpfs none /run
mkdir -p /run/systemd/system
/usr/lib/systemd/systemd --user --log-target=null --unit=basic.target &
wait`

// Manager is a systemd user instance with its own bus.
type Manager struct {
	testing.TB
	dir  string
	init string // process ID
	env  []string
}

// Start starts a manager whose bus accepts this many file descriptors in a message.
func Start(tb testing.TB, descriptors int) *Manager {
	tb.Helper()
	if testing.Short() || os.Getuid() != 0 {
		tb.Skip("needs systemd, dbus-daemon and root")
	}
	dir := tb.TempDir()
	m := &Manager{TB: tb, dir: dir, env: []string{"PATH=" + dir + ":" + os.Getenv("PATH"), "HOME=" + dir, "XDG_RUNTIME_DIR=" + dir, "SYSTEMD_UNIT_PATH=" + dir}}
	m.Write("systemd-run", "#!/bin/sh\nexec /usr/bin/systemd-run --user \"$@\"\n")
	m.Write("basic.target", "[Unit]\nWants=dbus.service\n")
	m.Write("dbus.socket", "[Unit]\nDefaultDependencies=no\n[Socket]\nListenStream=%t/bus\n")
	m.Write("dbus.service", "[Unit]\nDefaultDependencies=no\nRequires=dbus.socket\n[Service]\nExecStart=dbus-daemon --address=systemd: --nofork --config-file=%t/bus.conf\n")
	m.Write("bus.conf", fmt.Sprintf(`<busconfig><listen>systemd:</listen><limit name="max_message_unix_fds">%d</limit><policy context="default">
<allow own="*"/><allow send_destination="*"/><allow receive_sender="*"/></policy></busconfig>`, descriptors))
	cmd := exec.CommandContext(tb.Context(), "unshare", "--mount", "--cgroup", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-c", private)
	cmd.Env = m.env
	if err := cmd.Start(); err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = cmd.Wait() }) // the test's context has killed it
	var out []byte
	var err error
	if !polltest.Eventually(func() bool {
		child, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", cmd.Process.Pid)) // nsenter reports a missing process
		m.init = strings.TrimSpace(string(child))
		out, err = m.Command("systemd-run", "--wait", "true").CombinedOutput()
		return err == nil
	}) {
		tb.Fatalf("systemd did not start: %v: %s", err, out)
	}
	return m
}

// Write makes a unit file or a program, and returns its path.
func (m *Manager) Write(name, text string) (path string) {
	m.Helper()
	path = filepath.Join(m.dir, name)
	if err := os.WriteFile(path, []byte(text), 0o755); err != nil {
		m.Fatal(err)
	}
	return path
}

// Command returns a command that runs in the manager's namespaces.
func (m *Manager) Command(argv ...string) *exec.Cmd {
	cmd := exec.CommandContext(m.Context(), "nsenter", append([]string{"--target=" + m.init, "--mount", "--pid", "--"}, argv...)...)
	cmd.Env = m.env
	return cmd
}

// insideVariable has the manager's directory, in a test that runs in its namespaces.
const insideVariable = "AFLOAT_TEST_SYSTEMD"

// Inside runs a test again in the namespaces of a new manager, where units can see the test's files in /proc. There it
// returns the manager's private socket and its directory of units. Outside, it returns "" once that run has ended.
func Inside(t *testing.T) (socket, units string) {
	t.Helper()
	if dir := os.Getenv(insideVariable); dir != "" {
		return filepath.Join(dir, "systemd/private"), dir
	}
	m := Start(t, 0)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	m.env = append(m.env, insideVariable+"="+m.dir)
	out, err := m.Command(self, "-test.v", "-test.run=^"+t.Name()+"$").CombinedOutput()
	if err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()+" ") {
		t.Fatalf("%v\n%s", err, out)
	}
	return "", ""
}
