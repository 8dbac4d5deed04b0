package agentcmd

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/host/boot"
)

func TestUnitFor(t *testing.T) {
	usual := agent.Folder{State: agent.DefaultState, Config: agent.DefaultConfig}
	for _, tc := range []struct {
		program string
		folder  agent.Folder
		want    string // a line of the unit, or part of the error
	}{
		{"/usr/bin/afloat-agent", usual, "ExecStart=/usr/bin/afloat-agent run $RUN_FLAGS\n"},
		{"/opt/a/afloat-agent", usual, "ExecStart=/opt/a/afloat-agent run $RUN_FLAGS\n"},
		{"/usr/bin/afloat-agent", agent.Folder{State: "/srv/s", Config: "/srv/c"}, "ExecStart=/usr/bin/afloat-agent --state /srv/s --config /srv/c run $RUN_FLAGS\n"},
		{"/usr/bin/afloat-agent", agent.Folder{State: "/srv/s", Config: "/srv/c"}, "ReadWritePaths=-/srv/s\n"},
		{"/usr/bin/afloat-agent", agent.Folder{State: "/srv/s", Config: "/srv/c"}, "ConditionPathExists=|/srv/s/identity.json\n"},
		{"/home/x/afloat-agent", usual, "move the program to /usr/local/bin"},
		{"/usr/bin/afloat-agent", agent.Folder{State: "state", Config: "/etc/afloat"}, "absolute path"},
		{"/usr/bin/afloat-agent", agent.Folder{State: "/x %i", Config: "/etc/afloat"}, "absolute path"},
	} {
		got, err := unitFor(tc.program, tc.folder)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, tc.want) {
			t.Errorf("%s %+v: no %q in:\n%s", tc.program, tc.folder, tc.want, got)
		}
	}
}

// TestSystemdTakesTheUnit as it is shipped.
func TestSystemdTakesTheUnit(t *testing.T) {
	analyze, err := exec.LookPath("systemd-analyze")
	if err != nil {
		t.Skip("no systemd-analyze here")
	}
	path := filepath.Join(t.TempDir(), unitName)
	unit := strings.ReplaceAll(service, "/usr/bin/afloat-agent", "/bin/true") // it looks whether the program is there
	if err := os.WriteFile(path, []byte(unit), 0o644); err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command(analyze, "verify", "--man=no", path).CombinedOutput()
	if err != nil || strings.Contains(string(out), unitName) {
		t.Errorf("systemd-analyze verify: %v\n%s", err, out)
	}
}

func TestEnable(t *testing.T) {
	bin, dir := t.TempDir(), t.TempDir()
	if err := os.WriteFile(filepath.Join(bin, "systemctl"), []byte("#!/bin/sh\necho \"$@\" >>"+dir+"/calls\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", bin+":/bin:/usr/bin")
	var out strings.Builder
	if err := enable(t.Context(), &out, "unit", dir, t.TempDir()); err != nil {
		t.Fatal(err)
	}
	unit, err := os.ReadFile(filepath.Join(dir, unitName))
	calls, callsErr := os.ReadFile(filepath.Join(dir, "calls"))
	if err != nil || callsErr != nil || string(unit) != "unit" || !strings.Contains(string(calls), "enable "+unitName) || !strings.Contains(out.String(), "enabled") {
		t.Errorf("unit %q, calls %q, said %q", unit, calls, &out)
	}
	t.Setenv("PATH", t.TempDir())
	if err := enable(t.Context(), &out, "unit", dir, t.TempDir()); err == nil || !strings.Contains(err.Error(), "systemctl was not found") {
		t.Errorf("without systemd: %v", err)
	}
}

// TestTheUnitOfThePackage is not hidden by another one.
func TestTheUnitOfThePackage(t *testing.T) {
	dir, packaged := t.TempDir(), t.TempDir()
	if err := os.WriteFile(filepath.Join(packaged, unitName), []byte("new"), 0o644); err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct{ unit, want string }{
		{"with other folders", dir},
		{"new", packaged},
	} {
		path, err := place(tc.unit, dir, packaged)
		if err != nil || path != filepath.Join(tc.want, unitName) {
			t.Errorf("%s: placed in %s (%v), want %s", tc.unit, path, err, tc.want)
		}
	}
	if _, err := os.Stat(filepath.Join(dir, unitName)); err == nil {
		t.Error("an older unit hides the package's")
	}
}

func TestAgentIsEnabledWithoutABootLoader(t *testing.T) {
	bin, dir := t.TempDir(), t.TempDir()
	if err := os.WriteFile(filepath.Join(bin, "systemctl"), []byte("#!/bin/sh\necho \"$@\" >>"+dir+"/calls\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", bin)
	err := setUp(t.Context(), t.Output(), boot.LoaderOf(t.TempDir(), nil), "unit", dir, t.TempDir())
	if calls, _ := os.ReadFile(filepath.Join(dir, "calls")); err == nil || !strings.Contains(string(calls), "enable "+unitName) {
		t.Errorf("got %v after the calls %q; want an error after the service is enabled", err, calls)
	}
}

func TestInstallRefusesSettingsThatStopTheAgent(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir) // without systemctl, nothing can be installed
	if err := os.WriteFile(filepath.Join(dir, "agent.yaml"), []byte("settle-for: 2m\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	root := New(nil)
	root.SetArgs([]string{"install", "--config", dir, "--state", dir})
	if err := root.Execute(); err == nil || !strings.Contains(err.Error(), "settle-for") {
		t.Errorf("got %v", err)
	}
}
