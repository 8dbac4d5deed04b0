package guard

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/afloat-project/afloat/internal/agent/disk"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
)

// Guard protects the updates of one host's agent package. A nil Guard protects nothing.
type Guard struct {
	State  string // the agent's state directory
	System System
	// Reached reports whether the server has answered: this agent, or in the watchdog a new connection.
	Reached func(context.Context) bool
	Limits  Limits
	// Alone is nil in the daemon and in the watchdog.
	Alone *Alone
}

// Limits are the durations of a trial.
type Limits struct {
	Poll time.Duration
	// Settle is how long the new agent must stay up after it has reached the server.
	Settle time.Duration
	// Start is how long the watchdog lets the service be stopped, and waits before it tries the server.
	Start time.Duration
	// Connect is how long the server must answer the watchdog before the new agent is blamed. It
	// exceeds the longest delay between an agent's attempts.
	Connect time.Duration
	// Offline is how long a new agent waits for a server that the watchdog cannot reach either. The
	// update's health checks then take over, because another package may have cut the host off.
	Offline time.Duration
	// Hung is when the watchdog reverts without the server. It exceeds Offline.
	Hung time.Duration
}

// DefaultLimits returns the limits of a real host.
func DefaultLimits() Limits {
	return Limits{Poll: time.Second, Settle: 30 * time.Second, Start: time.Minute, Connect: 2 * time.Minute, Offline: 6 * time.Minute, Hung: 10 * time.Minute}
}

// RevertedError says that the watchdog has reverted the agent's package.
type RevertedError struct {
	Change pkgmgr.Change
	Cause  string
	Log    string // the last log lines of the new agent
}

func (e *RevertedError) Error() string { return e.Change.String() + " " + e.Cause }

var errReverting = fmt.Errorf("%w: the watchdog is restoring the agent's package", boot.ErrForNow)

// Install calls install, which installs tx for the order with that nonce. If tx replaces the agent,
// it returns only in an agent that has passed the trial, or with an error. That is a *RevertedError
// once the package has failed under this order.
func (g *Guard) Install(ctx context.Context, nonce string, tx pkgmgr.Transaction, install func(context.Context, pkgmgr.Transaction) error) error {
	change, ok := agentIn(tx)
	if g == nil || !ok {
		return install(ctx, tx)
	}
	if g.Alone != nil {
		return g.installAlone(ctx, nonce, tx, install)
	}
	t, err := g.load()
	switch {
	case err != nil:
		return err
	case t.Outcome == reverting, t.Outcome == open && t.Alone:
		return errReverting
	case t.Nonce == nonce && t.Outcome == reverted:
		return &RevertedError{change, t.Cause, t.Log}
	case t.Nonce == nonce && t.Outcome == passed:
		return install(ctx, tx)
	case t.Nonce == nonce && t.Outcome == open:
		_ = g.System.StartWatchdog(ctx) // it runs already, unless the agent was killed in begin
	default:
		program, err := g.System.Program(ctx)
		if err != nil {
			return fmt.Errorf("%w: %w", boot.ErrForNow, err)
		}
		if program == "" { // the package does not restart this process
			return install(ctx, tx)
		}
		t = trial{Nonce: nonce, Program: program, Undo: withDependents(tx, change.Unit)}
		if err := g.begin(ctx, t); err != nil {
			return err
		}
	}
	err = install(ctx, tx)
	switch {
	case err != nil && wait.Sleep(ctx, g.Limits.Poll) != nil, ctx.Err() != nil: // the package restarts the agent
		return context.Cause(ctx)
	case err != nil && g.System.Runs(t.Program):
		return errors.Join(err, g.store(t, released))
	case err != nil: // the program was replaced, so the trial lasts until the caller undoes or repeats the step
		return err
	case !g.System.Runs(t.Program):
		return g.restart(ctx)
	}
	return g.attend(ctx, t)
}

// begin opens a trial, and starts its watchdog.
func (g *Guard) begin(ctx context.Context, t trial) error {
	// In this order, no crash leaves a trial open without a watchdog.
	err := errors.Join(g.store(t, released), g.System.InstallWatchdog(ctx))
	if err == nil {
		err = disk.CopyJournal(g.State, g.dir())
	}
	if err == nil {
		err = g.store(t, open)
	}
	if err == nil {
		err = g.System.StartWatchdog(ctx)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("set up the watchdog for the agent's package: %w", err), g.store(t, released))
	}
	return nil
}

// restart hands over to the new program, if its package has not done so.
func (g *Guard) restart(ctx context.Context) error {
	err := g.System.RestartAgent(ctx)
	if err == nil {
		err = wait.Sleep(ctx, g.Limits.Start)
	}
	return errors.Join(fmt.Errorf("%w: the new agent has not started yet", boot.ErrForNow), err)
}

// attend takes the new agent through its trial. The watchdog stops the agent before it writes a
// verdict, so the two never write at once.
func (g *Guard) attend(ctx context.Context, t trial) error {
	for start := time.Now(); !g.Reached(ctx); {
		if time.Since(start) > g.Limits.Offline {
			return g.store(t, released)
		}
		if err := wait.Sleep(ctx, g.Limits.Poll); err != nil {
			return err
		}
	}
	if err := wait.Sleep(ctx, g.Limits.Settle); err != nil {
		return err
	}
	return g.store(t, passed)
}

// Undo calls undo, which undoes tx. If tx has the agent's package, it first ends the trial, so that
// the watchdog does not interfere and a later installation gets a trial of its own.
func (g *Guard) Undo(ctx context.Context, tx pkgmgr.Transaction, undo func(context.Context, pkgmgr.Transaction) error) error {
	if _, ok := agentIn(tx); g == nil || !ok {
		return undo(ctx, tx)
	}
	switch t, _ := g.load(); t.Outcome { // an unreadable trial has no watchdog, and must not prevent an undo
	case reverting:
		return errReverting
	case open, passed:
		if err := g.store(t, released); err != nil {
			return err
		}
	}
	return undo(ctx, tx)
}
