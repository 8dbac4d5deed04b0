package guard

import (
	"context"
	_ "embed"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/host/boot"
)

// System is the host's service manager. Systemd is the real one.
type System interface {
	// Program returns the path of this process's executable, or "" if the process is not the agent's service.
	Program(ctx context.Context) (string, error)
	// Runs reports whether this process runs the file that is now at a path.
	Runs(program string) bool
	// InstallWatchdog saves this process's executable, and has each boot run it as the watchdog.
	InstallWatchdog(ctx context.Context) error
	StartWatchdog(ctx context.Context) error
	RemoveWatchdog(ctx context.Context) error
	// RestoreProgram copies the saved executable to a path.
	RestoreProgram(ctx context.Context, program string) error

	Agent(ctx context.Context) (Service, error)
	// AgentLog returns the last lines of the agent's log, or "".
	AgentLog(ctx context.Context) string
	StartAgent(ctx context.Context) error
	StopAgent(ctx context.Context) error
	// RestartAgent does not wait for the restart.
	RestartAgent(ctx context.Context) error

	// TryUpdate returns why a program could not run the host's next update, or nil. It changes nothing.
	TryUpdate(ctx context.Context, program string) error
	// ResumeUpdate has an unfinished update continue, and does not wait for it.
	ResumeUpdate(ctx context.Context) error
}

// Service is the state of the agent's service.
type Service struct {
	Invocation string // changes with each start
	Running    bool
	Installing bool // a package manager that an agent started is still running
}

// Systemd is the System of a host that runs the agent as afloat-agent.service.
type Systemd struct {
	State, Config string // the agent's directories
	// Outside runs the programs that change files, which the agent's sandbox forbids.
	Outside boot.Runner
}

//go:embed afloat-agent-watchdog.service
var watchdogService string

// The package's prerm script names these too.
const (
	agentUnit    = "afloat-agent.service"
	watchdogUnit = "afloat-agent-watchdog.service"
	unitFile     = "/etc/systemd/system/" + watchdogUnit
	// savedProgram is not below /var, where mount options or SELinux may forbid executables.
	savedProgram = "/usr/libexec/afloat-agent-watchdog"
)

// commandLimit exceeds the time that systemd gives a service to stop.
const commandLimit = 3 * time.Minute

func systemctl(ctx context.Context, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, commandLimit)
	defer cancel()
	out, err := boot.Here(ctx, "systemctl", args...)
	return strings.TrimSpace(out), err
}

func (s Systemd) script(ctx context.Context, script string, args ...string) error {
	ctx, cancel := context.WithTimeout(ctx, commandLimit)
	defer cancel()
	_, err := s.Outside(ctx, "sh", append([]string{"-ec", script, "afloat"}, args...)...)
	return err
}

// Program implements System.
func (Systemd) Program(ctx context.Context) (string, error) {
	pid, err := systemctl(ctx, "show", "--value", "--property=MainPID", agentUnit)
	if err != nil || pid != strconv.Itoa(os.Getpid()) {
		return "", err
	}
	return os.Executable()
}

// Runs implements System.
func (Systemd) Runs(program string) bool {
	running, err := os.Stat("/proc/self/exe")
	if err != nil {
		return false
	}
	installed, err := os.Stat(program)
	return err == nil && os.SameFile(running, installed)
}

// InstallWatchdog implements System. The watchdog of an earlier trial may still be removing itself.
func (s Systemd) InstallWatchdog(ctx context.Context) error {
	unit := strings.NewReplacer("@PROGRAM@", savedProgram, "@STATE@", s.State, "@CONFIG@", s.Config).Replace(watchdogService)
	return s.script(ctx, `systemctl stop "$1" 2>/dev/null || true
install -D -m 700 "$2" "$3"
printf %s "$5" >"$4"
systemctl enable --quiet "$1"
sync -f "$3" "$4"`, watchdogUnit, "/proc/"+strconv.Itoa(os.Getpid())+"/exe", savedProgram, unitFile, unit)
}

// StartWatchdog implements System.
func (Systemd) StartWatchdog(ctx context.Context) error {
	_, err := systemctl(ctx, "start", watchdogUnit)
	return err
}

// RemoveWatchdog implements System.
func (s Systemd) RemoveWatchdog(ctx context.Context) error {
	return s.script(ctx, `systemctl disable --quiet --no-reload "$1"; rm -f "$2" "$3"; systemctl daemon-reload`, watchdogUnit, unitFile, savedProgram)
}

// RestoreProgram implements System.
func (s Systemd) RestoreProgram(ctx context.Context, program string) error {
	return s.script(ctx, `install -D -m 755 "$1" "$2"; sync -f "$2"`, savedProgram, program)
}

// Agent implements System.
func (Systemd) Agent(ctx context.Context) (s Service, err error) {
	out, err := systemctl(ctx, "show", "--property=InvocationID", "--property=ActiveState", agentUnit)
	if err != nil {
		return s, err
	}
	for line := range strings.Lines(out) {
		switch name, value, _ := strings.Cut(strings.TrimSpace(line), "="); name {
		case "InvocationID":
			s.Invocation = value
		case "ActiveState":
			s.Running = value == "active"
		}
	}
	s.Installing, err = boot.DetachedRunning(ctx)
	return s, err
}

// AgentLog implements System.
func (Systemd) AgentLog(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	out, _ := boot.Here(ctx, "journalctl", "--unit="+agentUnit, "--lines=15", "--output=cat", "--no-pager") // the revert does not depend on it
	return strings.TrimSpace(out)
}

// StartAgent implements System.
func (Systemd) StartAgent(ctx context.Context) error {
	_, err := systemctl(ctx, "start", agentUnit)
	return err
}

// StopAgent implements System. systemctl fails if the new package has no valid unit, and nothing runs then.
func (s Systemd) StopAgent(ctx context.Context) error {
	_, err := systemctl(ctx, "stop", agentUnit)
	if service, unknown := s.Agent(ctx); unknown == nil && !service.Running {
		return nil
	}
	return err
}

// RestartAgent implements System.
func (Systemd) RestartAgent(ctx context.Context) error {
	_, err := systemctl(ctx, "restart", "--no-block", agentUnit)
	return err
}

// TryUpdate implements System. The dry run reads the settings, the earlier runs and the package lists.
func (s Systemd) TryUpdate(ctx context.Context, program string) error {
	return s.script(ctx, `preview=$("$1" --state "$2" --config "$3" update --dry-run -o json)
case $preview in "{"*"}") ;; *) echo "its dry run prints no result" >&2; exit 1 ;; esac
for unit in afloat-update.service afloat-update-resume.service; do
	state=$(systemctl show --value --property=LoadState $unit)
	case $state in loaded | masked) ;; *) echo "$unit is $state" >&2; exit 1 ;; esac
done`, program, s.State, s.Config)
}

// ResumeUpdate implements System. The unit may hang in a program that has been replaced since.
func (Systemd) ResumeUpdate(ctx context.Context) error {
	_, err := systemctl(ctx, "restart", "--no-block", "afloat-update-resume.service")
	return err
}
