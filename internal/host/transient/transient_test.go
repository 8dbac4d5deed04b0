package transient

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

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

// manager is a systemd user instance with its own bus.
type manager struct {
	testing.TB
	dir  string
	init string // process ID
	env  []string
}

// startManager starts a manager whose bus accepts this many file descriptors in a message.
func startManager(tb testing.TB, descriptors int) *manager {
	tb.Helper()
	if testing.Short() || os.Getuid() != 0 {
		tb.Skip("needs systemd, dbus-daemon and root")
	}
	dir := tb.TempDir()
	m := &manager{TB: tb, dir: dir, env: []string{"PATH=" + dir + ":" + os.Getenv("PATH"), "HOME=" + dir, "XDG_RUNTIME_DIR=" + dir, "SYSTEMD_UNIT_PATH=" + dir}}
	m.write("systemd-run", "#!/bin/sh\nexec /usr/bin/systemd-run --user \"$@\"\n")
	m.write("basic.target", "[Unit]\nWants=dbus.service\n")
	m.write("dbus.socket", "[Unit]\nDefaultDependencies=no\n[Socket]\nListenStream=%t/bus\n")
	m.write("dbus.service", "[Unit]\nDefaultDependencies=no\nRequires=dbus.socket\n[Service]\nExecStart=dbus-daemon --address=systemd: --nofork --config-file=%t/bus.conf\n")
	m.write("bus.conf", fmt.Sprintf(`<busconfig><listen>systemd:</listen><limit name="max_message_unix_fds">%d</limit><policy context="default">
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
		out, err = m.command("systemd-run", "--wait", "true").CombinedOutput()
		return err == nil
	}) {
		tb.Fatalf("systemd did not start: %v: %s", err, out)
	}
	return m
}

func (m *manager) write(name, text string) (path string) {
	m.Helper()
	path = filepath.Join(m.dir, name)
	if err := os.WriteFile(path, []byte(text), 0o755); err != nil {
		m.Fatal(err)
	}
	return path
}

func (m *manager) command(argv ...string) *exec.Cmd {
	cmd := exec.CommandContext(m.Context(), "nsenter", append([]string{"--target=" + m.init, "--mount", "--pid", "--"}, argv...)...)
	cmd.Env = m.env
	return cmd
}

// TestCommand uses a bus that carries no file descriptors, as under Red Hat's SELinux policy.
func TestCommand(t *testing.T) {
	m := startManager(t, 0)
	if m.command("systemd-run", "--wait", "--pipe", "true").Run() == nil {
		t.Fatal("the bus carries file descriptors, so this test proves nothing")
	}
	for i, tc := range []struct {
		name           string
		argv           []string
		stdout, stderr string
		code           int
	}{
		{"streams and exit code", []string{"sh", "-c", "cat; echo problem >&2; exit 7"}, "input", "problem\n", 7},
		{"arguments stay text", []string{"printf", "[%s]", "$HOME", "${HOME}", "$$", "%n", "", "a b", ";", `'"\`}, `[$HOME][${HOME}][$$][%n][][a b][;]['"\]`, "", 0},
		{"a name that env would take for a variable", []string{m.write("a=b", "#!/bin/sh\nexit 3\n")}, "", "", 3},
		{"options", []string{"sh", "-c", `echo "$SET${AFLOAT_CALLER-}"`}, "yes\n", "", 0},
		{"a terminated program", []string{"sh", "-c", "kill -TERM $$"}, "", "", 143},
		{"a stopped unit", []string{"sh", "-c", "kill -TERM 0"}, "", "", 143},
		{"a missing program", []string{"/nowhere"}, "", "/nowhere", 127},
	} {
		var stdout, stderr strings.Builder
		cmd := m.command(Command(fmt.Sprintf("case-%d.service", i), []string{"--setenv=SET=yes"}, tc.argv[0], tc.argv[1:]...)...)
		cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader("input"), &stdout, &stderr
		err := cmd.Run()
		if cmd.ProcessState.ExitCode() != tc.code || stdout.String() != tc.stdout || !strings.Contains(stderr.String(), tc.stderr) {
			t.Errorf("%s: got %q and %q (%v), want %q and %q (exit code %d)", tc.name, &stdout, &stderr, err, tc.stdout, tc.stderr, tc.code)
		}
	}
}

func TestCommandStreamsUntilItsUnitStops(t *testing.T) {
	m := startManager(t, 0)
	cmd := m.command(Command("slow.service", nil, "sh", "-c", "echo started; sleep 1000")...)
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	if line, err := bufio.NewReader(out).ReadString('\n'); line != "started\n" {
		t.Fatalf("got %q, %v", line, err)
	}
	if text, err := m.command("systemctl", "--user", "kill", "--signal=KILL", "slow.service").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, text)
	}
	if _, err := io.ReadAll(out); err != nil || cmd.Wait() == nil {
		t.Errorf("a killed program counts as successful (%v)", err)
	}
}

// BenchmarkCommand compares Command with passing descriptors. The two alternate, so that load affects both.
func BenchmarkCommand(b *testing.B) {
	m := startManager(b, 16)
	var took [2]time.Duration
	for n := 0; b.Loop(); n++ {
		for i, argv := range [][]string{
			Command(fmt.Sprintf("proc-%d.service", n), nil, "true"),
			{"systemd-run", "--quiet", "--collect", "--wait", "--pipe", "--service-type=exec", fmt.Sprintf("--unit=pipe-%d.service", n), "true"},
		} {
			start := time.Now()
			if out, err := m.command(argv...).CombinedOutput(); err != nil {
				b.Fatalf("%v: %s", err, out)
			}
			took[i] += time.Since(start)
		}
	}
	b.ReportMetric(float64(took[0])/float64(took[1]), "times-pipe")
}
