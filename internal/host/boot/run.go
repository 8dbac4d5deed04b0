package boot

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/subprocess"
	"github.com/afloat-project/afloat/internal/host/sdbus"
	"github.com/afloat-project/afloat/internal/host/transient"
)

// ErrForNow is wrapped by what is in the way and goes by itself.
var ErrForNow = errors.New("temporary problem")

// ForNow marks an error as temporary, unless it is nil or already marked.
func ForNow(err error) error {
	if err == nil || errors.Is(err, ErrForNow) {
		return err
	}
	return fmt.Errorf("%w: %w", ErrForNow, err)
}

// Runner runs a program of this host and returns what it printed. An error has its
// last words.
type Runner func(ctx context.Context, name string, args ...string) (string, error)

// programEnv is added for every program. The agent restarts services itself, so needrestart's
// apt hook must not. Other hooks must not ask questions or use the network.
// From systemd 255, "systemctl reboot" would use any loaded kexec image or /run/nextroot.
var programEnv = []string{"LC_ALL=C", "DEBIAN_FRONTEND=noninteractive", "NEEDRESTART_SUSPEND=1",
	"APT_LISTCHANGES_FRONTEND=none", "APT_LISTBUGS_FRONTEND=none", "UCF_FORCE_CONFFOLD=1",
	"SYSTEMCTL_SKIP_AUTO_KEXEC=1", "SYSTEMCTL_SKIP_AUTO_SOFT_REBOOT=1"}

// Here runs a program as a child, with the rights that this process has. systemd itself answers the common queries of systemctl.
func Here(ctx context.Context, name string, args ...string) (string, error) {
	if name == "systemctl" {
		if out, answered := sdbus.System.Systemctl(ctx, args); answered {
			return out, nil
		}
	}
	out, err := run(ctx, subprocess.Group, append([]string{name}, args...))
	return out, called(err, name, args)
}

func run(ctx context.Context, mode subprocess.Mode, argv []string) (string, error) {
	began := time.Now()
	out, err := subprocess.Command{Args: argv, Env: append(os.Environ(), programEnv...), Mode: mode, Grace: 2 * time.Second}.Run(ctx)
	return result(ctx, argv, began, out, err)
}

// result logs a program that has ended, and returns what a Runner does.
func result(ctx context.Context, argv []string, began time.Time, out subprocess.Output, err error) (string, error) {
	if slog.Default().Enabled(ctx, slog.LevelDebug) { // any user can read a command line, so none has a secret
		slog.DebugContext(ctx, "ran a program", "took", time.Since(began), "args", fmt.Sprintf("%q", argv))
	}
	out.Stdout, out.Stderr = withoutProxyCredentials(out.Stdout), withoutProxyCredentials(out.Stderr)
	_, exited := errors.AsType[*exec.ExitError](err)
	_, unitExited := errors.AsType[transient.ExitError](err)
	if exited || unitExited {
		err = &failed{words(err, out.Stderr+out.Stdout), out.Stderr}
	}
	return out.Stdout, err
}

// failed is a program that did, with all that it complained of.
type failed struct {
	error
	complaint string
}

// Unwrap lets callers see how it ended.
func (f *failed) Unwrap() error { return f.error }

// Complaint returns everything that a failed program wrote to standard error, given a Runner's error.
func Complaint(err error) string {
	if f, ok := errors.AsType[*failed](err); ok {
		return f.complaint
	}
	return ""
}

// called adds to an error which program it is of, with its first word if that is a command.
func called(err error, name string, args []string) error {
	if err == nil {
		return nil
	}
	if len(args) > 0 && !strings.HasPrefix(args[0], "-") {
		name += " " + args[0]
	}
	return fmt.Errorf("%s: %w", name, err)
}

// words are the last two lines that a program left, or else how it ended.
func words(err error, said string) error {
	lines := strings.FieldsFunc(said, func(c rune) bool { return c == '\n' || c == '\r' })
	if len(lines) == 0 {
		return err
	}
	return errors.New(strings.TrimSpace(strings.Join(lines[max(0, len(lines)-2):], "; ")))
}

// BySystemd has the service manager run the program, outside of the sandbox that this
// process is in: an agent may neither write to /boot nor install a package itself.
func BySystemd(ctx context.Context, name string, args ...string) (string, error) {
	if err := subprocess.Check(name); err != nil {
		return "", err
	}
	out, err := runUnit(ctx, serviceOf(ctx, nil, name, args), nil)
	return out, called(err, name, args)
}

// leftoverLimit is the time for a process that a program has left, and that ignores SIGTERM.
const leftoverLimit = 10 * time.Second

// serviceOf returns the unit for a program that can write only to some directories, or to all if there are none.
func serviceOf(ctx context.Context, writable []string, name string, args []string) sdbus.Service {
	s := sdbus.Service{Description: "afloat runs " + name, Command: append([]string{name}, args...), Environment: programEnv,
		StopLimit: leftoverLimit, Writable: writable}
	if end, ok := ctx.Deadline(); ok { // it holds also if this process is gone by then
		s.RunLimit = time.Duration(secondsUntil(end)) * time.Second
	}
	return s
}

func secondsUntil(end time.Time) int { return max(1, int(time.Until(end).Seconds())) }

func newUnitName(prefix string) string { return prefix + strings.ToLower(rand.Text()) + ".service" }

// bySystemdRun returns the command line that runs a service.
func bySystemdRun(s sdbus.Service) []string {
	return transient.Command(s.Name, s.Options(), s.Command[0], s.Command[1:]...)
}

// UnitPrefix starts the names of the units in which checks and queries run. They end within seconds.
const UnitPrefix = "afloat-run-"

// runUnit runs a service's command, and kills all its processes when the context ends. It takes the cheapest way
// that works: a session, which may be nil, then a unit of its own, and then systemd-run, which also explains a failure.
func runUnit(ctx context.Context, s sdbus.Service, session *transient.Session) (out string, err error) {
	began := time.Now()
	output, err := subprocess.Output{}, transient.ErrNotStarted
	_, lacking := exec.LookPath("systemd-run") // installations need it, so without it the host's checks must fail
	if lacking == nil && session != nil {
		s.Name = session.Service.Name
		output, err = session.Run(ctx, s.Command)
	}
	if lacking == nil && errors.Is(err, transient.ErrNotStarted) {
		s.Name = newUnitName(UnitPrefix)
		output, err = transient.Run(ctx, sdbus.System, s)
	}
	if errors.Is(err, transient.ErrNotStarted) {
		s.Name = newUnitName(UnitPrefix)
		out, err = run(ctx, subprocess.Group, bySystemdRun(s))
	} else {
		out, err = result(ctx, s.Command, began, output, err)
	}
	if ctx.Err() != nil || errors.Is(err, subprocess.ErrOutputLimit) { // the program is the service manager's child, and goes on
		late, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
		defer cancel()
		_, _ = Here(late, "systemctl", "kill", "--signal=KILL", s.Name) // it may be over
	}
	return out, err
}
