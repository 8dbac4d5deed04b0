package lab

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/lab/guestwire"
)

// Result is a command that ended in the guest.
type Result struct {
	Stdout string
	Stderr string
	Code   int
}

// Output is what both streams said.
func (r Result) Output() string { return r.Stdout + r.Stderr }

// ErrRebooted says that a guest booted again while a command ran in it.
var ErrRebooted = errors.New("the host rebooted")

// Exec runs a command in the guest as root and waits for its end. An exit
// code other than 0 is not an error; a guest that boots again meanwhile is
// ErrRebooted, one without power ErrOff.
func (h *Host) Exec(ctx context.Context, argv ...string) (Result, error) {
	return h.ExecInput(ctx, nil, argv...)
}

// ExecInput is Exec with something on the command's standard input.
func (h *Host) ExecInput(ctx context.Context, stdin []byte, argv ...string) (Result, error) {
	body, err := json.Marshal(guestwire.ExecRequest{Argv: argv, Stdin: stdin})
	if err != nil {
		return Result{}, fmt.Errorf("exec on %s: %w", h.Name, err)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() { h.watchBoot(ctx, cancel) })
	var reply guestwire.ExecReply
	err = h.call(ctx, http.MethodPost, guestwire.PathExec, body, &reply)
	if cause := context.Cause(ctx); err != nil && cause != nil {
		err = cause
	}
	cancel(nil)
	watcher.Wait()
	if err != nil {
		return Result{}, fmt.Errorf("exec on %s: %w", h.Name, err)
	}
	r := Result{Stdout: string(reply.Stdout), Stderr: string(reply.Stderr), Code: reply.Code}
	if reply.Error != "" {
		return r, fmt.Errorf("exec on %s: %s", h.Name, reply.Error)
	}
	return r, nil
}

// Run is Exec for a command that must succeed; it returns its stdout.
func (h *Host) Run(ctx context.Context, argv ...string) (string, error) {
	r, err := h.Exec(ctx, argv...)
	if err != nil {
		return r.Stdout, err
	}
	if r.Code != 0 {
		return r.Stdout, fmt.Errorf("exec on %s: %s: exit code %d: %s", h.Name, argv[0], r.Code, strings.TrimSpace(r.Output()))
	}
	return r.Stdout, nil
}

// Script runs a shell script in the guest and must succeed; it returns its stdout.
func (h *Host) Script(ctx context.Context, script string) (string, error) {
	return h.Run(ctx, "sh", "-ec", script)
}

// watchBoot ends ctx when the guest boots again or loses its power: the
// connection itself would wait for ever for an answer.
func (h *Host) watchBoot(ctx context.Context, end context.CancelCauseFunc) {
	start := time.Now()
	var boot commandBoot
	for range wait.Ticks(ctx, 2*time.Second) {
		s, err := h.Status(ctx)
		switch {
		case errors.Is(err, ErrOff):
			end(ErrOff)
		case err == nil && boot.ended(s, time.Since(start)):
			end(ErrRebooted)
		}
	}
}

// commandBoot is the boot in which a command runs. It is known by its ID once it has been seen to be older than the command,
// because the clock of a guest that counts instructions falls behind.
type commandBoot struct{ id string }

// ended reports whether a status is that of a later boot.
func (b *commandBoot) ended(s guestwire.Status, commandAge time.Duration) bool {
	if older := s.Uptime >= (commandAge - time.Second).Seconds(); older {
		b.id = s.BootID
		return false
	}
	return b.id == "" || b.id != s.BootID
}
