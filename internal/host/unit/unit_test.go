package unit

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/host/boot"
)

// private is a real systemd in namespaces of its own, which finds its units in $1. What
// it has of the machine is a runtime folder.
const private = `set -e
mount --make-rprivate /
umount -R /sys/fs/cgroup
mount -t cgroup2 none /sys/fs/cgroup
mount -t tmpfs none /run
mkdir -p /run/systemd/system
/usr/lib/systemd/systemd --user --log-target=null --unit=basic.target &
wait` // as process 1 it would take itself for that of a system

// manager starts a service manager that has these units.
func manager(t *testing.T, units map[string]string) *Systemd {
	t.Helper()
	if _, err := os.Stat("/usr/lib/systemd/systemd"); testing.Short() || err != nil || os.Getuid() != 0 {
		t.Skip("needs systemd and root")
	}
	dir := t.TempDir()
	env := []string{"PATH=" + os.Getenv("PATH"), "HOME=" + dir, "XDG_RUNTIME_DIR=" + dir, "SYSTEMD_UNIT_PATH=" + dir}
	for name, text := range units {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.CommandContext(t.Context(), "unshare", "--mount", "--cgroup", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-c", private)
	var said strings.Builder
	cmd.Env, cmd.Stdout, cmd.Stderr = env, &said, &said
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // the test's context has ended it
	children := fmt.Sprintf("/proc/%d/task/%[1]d/children", cmd.Process.Pid)
	s := &Systemd{Ask: func(ctx context.Context, name string, args ...string) (string, error) {
		if name == "journalctl" { // there is no journal
			return "cannot bind port 80\n", nil
		}
		inside, err := os.ReadFile(children) // it does not speak with other namespaces
		if err != nil {
			return "", err
		}
		return boot.Here(ctx, "nsenter", append([]string{"--target=" + strings.TrimSpace(string(inside)), "--mount", "--pid", "env", env[1], env[2], name, "--user"}, args...)...)
	}}
	until(t, func() error { _, err := s.show(t.Context(), "basic.target"); return err }, "")
	return s
}

// until asks until the answer has the words, or is nil if there are none.
func until(t *testing.T, ask func() error, words string) {
	t.Helper()
	var err error
	if !polltest.Eventually(func() bool {
		err = ask()
		return err == nil && words == "" || err != nil && words != "" && strings.Contains(err.Error(), words)
	}) {
		t.Fatalf("waited for %q, last: %v", words, err)
	}
}

// TestRestart: what a real systemd does with units of each kind.
func TestRestart(t *testing.T) {
	dir := t.TempDir()
	s := manager(t, map[string]string{
		"basic.target":    "[Unit]\nWants=good.service bad.service loop.service\n",
		"good.service":    "[Service]\nExecStart=sleep 1000\n",
		"bad.service":     "[Service]\nExecStart=sh -c '[ -e " + dir + "/fails ] && exit 3; exec sleep 1000'\n",
		"loop.service":    "[Service]\nRestart=always\nRestartSec=20ms\nExecStart=sh -c '[ -e " + dir + "/fails ] && exit 3; exec sleep 1000'\n[Unit]\nStartLimitIntervalSec=0\n",
		"stopped.service": "[Service]\nExecStart=sleep 1000\n",
	})
	before := map[string]string{}
	for _, name := range []string{"good.service", "bad.service", "loop.service"} {
		until(t, func() error { return s.Back(t.Context(), name, "another") }, "")
		run, err := s.Find(t.Context(), name, false)
		if err != nil || run == "" {
			t.Fatalf("%s: run %q, %v", name, run, err)
		}
		before[name] = run
		if err := s.Back(t.Context(), name, run); err == nil || !strings.Contains(err.Error(), "is restarting") {
			t.Errorf("%s is back before it was restarted: %v", name, err)
		}
	}
	if err := os.WriteFile(filepath.Join(dir, "fails"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		"good.service": "",
		"bad.service":  "unit bad.service failed to restart: it is failed (result: exit-code); last log lines: cannot bind port 80",
		"loop.service": "unit loop.service failed to restart: it has exited ",
	} {
		if err := s.Restart(t.Context(), name); err != nil {
			t.Fatal(err)
		}
		var err error // asked once more, a unit in a loop may be in its next restart
		until(t, func() error { err = s.Back(t.Context(), name, before[name]); return err }, want)
		if (want != "") != errors.Is(err, ErrGone) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if run, err := s.Find(t.Context(), "good.service", false); err != nil || run == before["good.service"] {
		t.Errorf("run %q, %v is the one from before", run, err)
	}
	s.Stays = time.Hour
	if err := s.Back(t.Context(), "good.service", "another"); err == nil || !strings.Contains(err.Error(), "until it has stayed up for 1h") {
		t.Errorf("up for a moment: %v", err)
	}
	for name, want := range map[string]string{
		"stopped.service": "is stopped", "none.service": "unit none.service is not available", "basic.target": "expected the full name", "good": "expected the full name", "--user": "expected the full name",
	} {
		if _, err := s.Find(t.Context(), name, false); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := s.Find(t.Context(), "stopped.service", true); err != nil {
		t.Errorf("one that afloat has stopped: %v", err)
	}

	run, err := s.Find(t.Context(), "good.service", false)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Ask(t.Context(), "systemctl", "stop", "good.service"); err != nil {
		t.Fatal(err)
	}
	if last, err := s.Find(t.Context(), "good.service", false); last != run || err == nil {
		t.Errorf("once somebody has stopped it: run %q, %v, want %q and an error", last, err, run)
	}
	s.Ask = func(context.Context, string, ...string) (string, error) { return "", errors.New("no answer") }
	if _, err := s.Find(t.Context(), "good.service", false); !errors.Is(err, boot.ErrForNow) {
		t.Errorf("without an answer: %v", err)
	}
}
