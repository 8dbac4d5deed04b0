package drain

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// systemctlScript stands for a service manager whose units are files that say their state.
const systemctlScript = `#!/bin/sh
set -e
dir=$(dirname "$0")/units
for unit; do :; done
case $1 in
  show) printf 'Type=%s\nRemainAfterExit=no\nActiveState=' "$(case $unit in *-job*) echo oneshot ;; *) echo simple ;; esac)"; cat "$dir/$unit" 2>/dev/null || echo inactive ;;
  stop) echo inactive >"$dir/$unit"; echo "stop $unit" >>"$dir/../log" ;;
  start) echo active >"$dir/$unit"; echo "start $unit" >>"$dir/../log" ;;
esac
`

// TestUnits: those that ran are stopped and started again, those that did not stay off.
func TestUnits(t *testing.T) {
	r := host(t)
	bin := t.TempDir()
	write(t, filepath.Join(bin, "systemctl"), systemctlScript, 0o755)
	write(t, filepath.Join(bin, "units", "worker.service"), "active\n", 0o644)
	write(t, filepath.Join(bin, "units", "off.service"), "failed\n", 0o644)
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	write(t, filepath.Join(r.config, ConfigFile), `{"units": ["worker.service", "off.service", "unknown.service"]}`, 0o644)

	if err := r.Leave(t.Context()); err == nil || !strings.HasPrefix(err.Error(), "waiting for unit worker.service to stop (draining for ") {
		t.Errorf("%v, want the unit that is stopping", err)
	}
	if where(t, r) {
		t.Error("out although a unit is stopping")
	}
	until(t, r.Leave, "")
	if !where(t, r) {
		t.Error("not out although all units have stopped")
	}
	r = New(r.config, r.state) // another life, perhaps another boot
	until(t, r.Enter, "")
	log, err := os.ReadFile(filepath.Join(bin, "log"))
	if want := "stop worker.service\nstart worker.service\n"; err != nil || string(log) != want {
		t.Errorf("done to units: %q (%v), want %q", log, err, want)
	}
}

// TestJob: work that ends by itself is waited for, and not begun anew when the host is back.
func TestJob(t *testing.T) {
	r := host(t)
	bin := t.TempDir()
	write(t, filepath.Join(bin, "systemctl"), systemctlScript, 0o755)
	job := filepath.Join(bin, "units", "nightly-job.service")
	write(t, job, "activating\n", 0o644)
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	write(t, filepath.Join(r.config, ConfigFile), `{"units": ["nightly-job.service"]}`, 0o644)
	for range 2 {
		if err := r.Leave(t.Context()); err == nil || !strings.Contains(err.Error(), "nightly-job.service to finish its job") {
			t.Errorf("%v, want the job that is at its work", err)
		}
	}
	write(t, job, "inactive\n", 0o644)
	until(t, r.Leave, "")
	until(t, r.Enter, "")
	if log, err := os.ReadFile(filepath.Join(bin, "log")); err == nil {
		t.Errorf("done to the job: %s", log)
	}
}
