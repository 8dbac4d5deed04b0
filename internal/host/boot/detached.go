package boot

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/host/transient"
)

const detachedPrefix = "afloat-packages-"

// Detached runs programs that must not be interrupted, such as dpkg. They keep running when the
// context or this process ends, and write to files in memory because a pipe would break.
// It runs one program at a time.
type Detached struct {
	// Systemd runs each program as a transient unit, outside the agent's sandbox and control group.
	Systemd bool
	idle    bool // no earlier program is still running
}

// Run is a Runner. It first waits for any program that an earlier agent left running.
func (d *Detached) Run(ctx context.Context, name string, args ...string) (string, error) {
	argv := append([]string{name}, args...)
	if d.Systemd {
		if err := d.awaitIdle(ctx); err != nil {
			return "", err
		}
		argv = transient.Command(detachedPrefix+strings.ToLower(rand.Text())+".service", unitOptions(), name, args...)
	}
	out, err := runDetached(ctx, argv)
	d.idle = err == nil
	return out, called(err, name, args)
}

// DetachedRunning reports whether systemd still runs a program that any Detached has started.
func DetachedRunning(ctx context.Context) (bool, error) {
	units, err := Here(ctx, "systemctl", "list-units", "--plain", "--no-legend", "--state=active,activating,deactivating", detachedPrefix+"*")
	return strings.TrimSpace(units) != "", err
}

func (d *Detached) awaitIdle(ctx context.Context) error {
	for !d.idle {
		running, err := DetachedRunning(ctx)
		if err != nil { // systemd may be re-executing itself after its own upgrade
			return fmt.Errorf("%w: %w", ErrForNow, err)
		}
		if d.idle = !running; running {
			if err := wait.Sleep(ctx, 500*time.Millisecond); err != nil {
				return err
			}
		}
	}
	return nil
}

func runDetached(ctx context.Context, argv []string) (string, error) {
	stdout, errOut := memoryFile()
	stderr, errErr := memoryFile()
	defer func() { _, _ = stdout.Close(), stderr.Close() }()
	if err := errors.Join(errOut, errErr); err != nil {
		return "", err
	}
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Env = append(os.Environ(), programEnv...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Stdout, cmd.Stderr = stdout, stderr
	if err := cmd.Start(); err != nil {
		return "", err
	}
	done := make(chan error, 1)
	go func() { done <- cmd.Wait() }()
	select {
	case <-ctx.Done():
		return "", context.Cause(ctx)
	case err := <-done:
		said, complaint := lastOutput(stdout), lastOutput(stderr)
		if err != nil {
			return said, &failed{words(err, complaint+said), complaint}
		}
		return said, nil
	}
}

func memoryFile() (*os.File, error) {
	fd, err := unix.MemfdCreate("afloat-output", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("create a file for the output: %w", err)
	}
	f := os.NewFile(uintptr(fd), "output")
	_, err = unix.FcntlInt(uintptr(fd), unix.F_SETFL, unix.O_APPEND) // scripts reopen and truncate /dev/stderr
	return f, err
}

// lastOutput returns as much of the end of a file as a Runner may keep.
func lastOutput(f *os.File) string {
	info, err := f.Stat()
	if err != nil {
		return ""
	}
	data, _ := io.ReadAll(io.NewSectionReader(f, max(0, info.Size()-most), most)) // reading memory does not fail
	return string(data)
}
