// Package subprocess runs other programs, with bounded output and a defined end.
// As root, it refuses a program that another user could replace.
package subprocess

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"time"
)

// Mode decides when a program and its children end.
type Mode int

const (
	// Group kills the program's process group when the context ends. A daemon that it leaves behind stays.
	Group Mode = iota
	// Contained sends the group SIGTERM when the context ends, and SIGKILL after Grace. No process
	// of the group outlives the program, and the program does not outlive this process.
	Contained
	// Foreground keeps the program in this process's group, so that it can read from the terminal.
	// Only the program itself is killed when the context ends.
	Foreground
	// Detached never interrupts the program: it keeps running when the context or this process ends.
	// Its output is always captured, and only the last Limit bytes of each stream are returned.
	Detached
)

// DefaultLimit is the Limit of a Command that sets none.
const DefaultLimit = 8 << 20

// Command is a program to run. Only Args is required.
type Command struct {
	Args  []string // the program, then its arguments
	Dir   string
	Env   []string // nil for the environment of this process
	Stdin io.Reader
	// A stream without a writer is captured. The program is killed if it exceeds Limit bytes.
	Stdout, Stderr io.Writer
	Limit          int
	// Combined sends standard error to where standard output goes.
	Combined bool
	Mode     Mode
	// Grace is how long Run waits for the program to stop, and for its children to close their
	// copies of its output. Zero waits without a limit.
	Grace time.Duration
	// Stop, if set, replaces the signal that is sent when the context ends.
	Stop func() error
	// User, if set, replaces this process's identity.
	User *User
	// Namespaces are the flags of clone(2) that give the program namespaces of its own.
	Namespaces uintptr
	// AnyOwner skips Check. It is for the builder and the server, which run what their operator names.
	AnyOwner bool
}

// Output is what was captured of a program's streams.
type Output struct{ Stdout, Stderr string }

// ErrOutputLimit means that a program was killed because it exceeded its Limit.
var ErrOutputLimit = errors.New("its output is larger than the limit")

// StartError means that the program never ran.
type StartError struct{ error }

func (e StartError) Unwrap() error { return e.error }

// Run runs the program and returns its output, also if it fails. The error is a StartError, an
// *exec.ExitError or the cause of the context's end, or it wraps ErrOutputLimit.
func (c Command) Run(ctx context.Context) (Output, error) {
	if err := c.check(); err != nil {
		return Output{}, StartError{err}
	}
	if c.Limit = cmp.Or(c.Limit, DefaultLimit); c.Mode == Detached {
		return c.runDetached(ctx)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stdout, stderr := capture{limit: c.Limit, cancel: cancel}, capture{limit: c.Limit, cancel: cancel}
	cmd := c.command(ctx, cmp.Or[io.Writer](c.Stdout, &stdout), cmp.Or[io.Writer](c.Stderr, &stderr))
	signalGroup := func(s syscall.Signal) error { return syscall.Kill(-cmd.Process.Pid, s) }
	switch c.Mode {
	case Group:
		cmd.Cancel = func() error { return signalGroup(syscall.SIGKILL) }
	case Contained:
		runtime.LockOSThread() // the kernel sends Pdeathsig when the starting thread ends
		defer runtime.UnlockOSThread()
		cmd.Cancel = func() error { return signalGroup(syscall.SIGTERM) }
	}
	if c.Stop != nil {
		cmd.Cancel = c.Stop
	}
	if err := cmd.Start(); err != nil {
		return Output{}, StartError{cmp.Or(context.Cause(ctx), err)}
	}
	err := cmd.Wait()
	if c.Mode == Contained {
		_ = signalGroup(syscall.SIGKILL) // the group is usually empty
	}
	switch cause := context.Cause(ctx); {
	case err != nil && cause != nil, errors.Is(cause, ErrOutputLimit):
		err = cause
	case errors.Is(err, exec.ErrWaitDelay): // it succeeded, and a child still has its output open
		err = nil
	}
	return Output{stdout.text.String(), stderr.text.String()}, err
}

func (c Command) command(ctx context.Context, stdout, stderr io.Writer) *exec.Cmd {
	if c.Combined {
		stderr = stdout
	}
	cmd := exec.CommandContext(ctx, c.Args[0], c.Args[1:]...)
	cmd.Dir, cmd.Env, cmd.WaitDelay, cmd.SysProcAttr = c.Dir, c.Env, c.Grace, c.attributes()
	cmd.Stdin, cmd.Stdout, cmd.Stderr = c.Stdin, stdout, stderr
	return cmd
}

// capture keeps one stream, and cancels the program that exceeds the limit.
type capture struct {
	text   strings.Builder
	limit  int
	cancel context.CancelCauseFunc
}

func (c *capture) Write(p []byte) (int, error) {
	if c.text.Len()+len(p) > c.limit {
		err := fmt.Errorf("killed because %w of %d bytes", ErrOutputLimit, c.limit)
		c.cancel(err)
		return 0, err
	}
	return c.text.Write(p)
}
