package guard

import (
	"cmp"
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
)

// Alone is what a command needs to revert the agent's package by itself. Its fields are those of a Watchdog.
//
// The command holds a lock from before it opens its trial until it has closed it. A watchdog that
// gets the lock and finds the trial open knows that the command has died.
type Alone struct {
	Restore func(context.Context, pkgmgr.Transaction) error
	Log     *slog.Logger
}

// packagedProgram is what the package's units run.
const packagedProgram = "/usr/bin/afloat-agent"

func (g *Guard) lock(ctx context.Context) (*os.File, error) {
	if err := os.MkdirAll(g.dir(), 0o700); err != nil {
		return nil, err
	}
	return safefile.Lock(ctx, filepath.Join(g.dir(), "trial.lock"))
}

// installAlone is Install for a command. Each installation gets a trial of its own.
func (g *Guard) installAlone(ctx context.Context, nonce string, tx pkgmgr.Transaction, install func(context.Context, pkgmgr.Transaction) error) error {
	held, err := g.lock(ctx)
	if err != nil {
		return err
	}
	defer held.Close()
	change, _ := agentIn(tx)
	t, err := g.load()
	switch {
	case err != nil:
	case t.Outcome == reverting:
		err = errReverting
	case t.Nonce == nonce && t.Outcome == reverted:
		err = &RevertedError{change, t.Cause, t.Log}
	case t.Nonce == nonce && t.Outcome == open: // this may be the new program, so the saved one stays
		t.Alone = true
		err = g.store(t, open)
	default:
		t = trial{Nonce: nonce, Alone: true, Program: packagedProgram, Undo: withDependents(tx, change.Unit)}
		err = g.begin(ctx, t)
	}
	if err != nil {
		return err
	}
	installErr := install(ctx, tx)
	fault, err := Watchdog{Guard: g, Restore: g.Alone.Restore, Log: g.Alone.Log}.restoreIfBroken(ctx, t)
	switch {
	case err != nil:
		return err
	case fault == "" || installErr != nil: // an unfinished installation is no evidence against the package
		return cmp.Or(g.store(t, released), installErr)
	}
	t.Cause, t.Log = "could not run the next update", fault
	if err := g.store(t, reverted); err != nil {
		return err
	}
	return &RevertedError{change, t.Cause, t.Log}
}

// restoreIfBroken tests the installed agent, and restores the old one if it fails. fault is "" if it has passed.
func (w Watchdog) restoreIfBroken(ctx context.Context, t trial) (fault string, err error) {
	failure := w.System.TryUpdate(ctx, t.Program)
	if failure == nil || ctx.Err() != nil {
		return "", context.Cause(ctx)
	}
	fault = strings.TrimPrefix(failure.Error(), "sh: ")
	w.Log.Warn("reverting the agent's package", "cause", fault)
	return fault, w.restorePackage(ctx, t)
}

// finishAbandoned waits for the command that has opened the trial. If that has died, it leaves the host
// with a working agent. It gives no verdict, because the resumed run repeats the installation.
func (w Watchdog) finishAbandoned(ctx context.Context) error {
	held, err := w.lock(ctx)
	if err != nil {
		return err
	}
	defer held.Close()
	t, err := w.load()
	if err != nil || t.Outcome != open || w.Stopped() {
		return err
	}
	if s, err := w.System.Agent(ctx); err != nil || s.Installing {
		return err
	}
	fault, err := w.restoreIfBroken(ctx, t)
	if err == nil {
		err = w.store(t, released)
	}
	if err != nil || fault == "" {
		return err
	}
	return w.System.ResumeUpdate(ctx)
}
