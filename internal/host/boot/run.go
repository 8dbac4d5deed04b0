package boot

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/subprocess"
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

// unitOptions returns the options of systemd-run that give a unit that environment.
func unitOptions() (options []string) {
	for _, variable := range programEnv {
		options = append(options, "--setenv="+variable)
	}
	return options
}

// Here runs a program as a child, with the rights that this process has.
func Here(ctx context.Context, name string, args ...string) (string, error) {
	out, err := run(ctx, subprocess.Group, append([]string{name}, args...))
	return out, called(err, name, args)
}

func run(ctx context.Context, mode subprocess.Mode, argv []string) (string, error) {
	began := time.Now()
	out, err := subprocess.Command{Args: argv, Env: append(os.Environ(), programEnv...), Mode: mode, Grace: 2 * time.Second}.Run(ctx)
	if slog.Default().Enabled(ctx, slog.LevelDebug) { // any user can read a command line, so none has a secret
		slog.DebugContext(ctx, "ran a program", "took", time.Since(began), "args", fmt.Sprintf("%q", argv))
	}
	out.Stdout, out.Stderr = withoutProxyCredentials(out.Stdout), withoutProxyCredentials(out.Stderr)
	if _, exited := errors.AsType[*exec.ExitError](err); exited {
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
	return bySystemd(ctx, nil, name, args)
}

// ReadOnly is BySystemd for a program that can write only to the directories for logs, run-time files and temporary files.
func ReadOnly(ctx context.Context, name string, args ...string) (string, error) {
	return bySystemd(ctx, []string{"--property=ProtectSystem=strict", "--property=ProtectHome=read-only", "--property=ReadWritePaths=-/var/log -/run -/tmp"}, name, args)
}

func bySystemd(ctx context.Context, options []string, name string, args []string) (string, error) {
	if err := subprocess.Check(name); err != nil {
		return "", err
	}
	how := slices.Concat(unitOptions(), options, []string{"--property=TimeoutStopSec=10"}) // for a leftover process that ignores SIGTERM
	if end, ok := ctx.Deadline(); ok {                                                     // it holds also if this process is gone by then
		how = append(how, fmt.Sprintf("--property=RuntimeMaxSec=%d", secondsUntil(end)))
	}
	out, err := runUnit(ctx, how, append([]string{name}, args...))
	return out, called(err, name, args)
}

func secondsUntil(end time.Time) int { return max(1, int(time.Until(end).Seconds())) }

// runUnit runs a command as a transient unit, and kills all its processes when the context ends.
func runUnit(ctx context.Context, options, argv []string) (string, error) {
	unit := "afloat-run-" + strings.ToLower(rand.Text()) + ".service"
	out, err := run(ctx, subprocess.Group, transient.Command(unit, options, argv[0], argv[1:]...))
	if ctx.Err() != nil || errors.Is(err, subprocess.ErrOutputLimit) { // the program is the service manager's child, and goes on
		late, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
		defer cancel()
		_, _ = Here(late, "systemctl", "kill", "--signal=KILL", unit) // it may be over
	}
	return out, err
}
