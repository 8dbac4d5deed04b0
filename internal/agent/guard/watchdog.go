package guard

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/afloat-project/afloat/internal/agent/disk"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
)

// Watchdog is the saved copy of the old agent, which watches the new one.
type Watchdog struct {
	*Guard
	// Restore undoes a transaction without the network.
	Restore func(context.Context, pkgmgr.Transaction) error
	// Stopped reports whether the administrator's stop file exists.
	Stopped func() bool
	Log     *slog.Logger
}

// maxStarts is how often the service may start during a trial. The update itself restarts it, and
// so may the scripts of other packages.
const maxStarts = 4

// evidence is what the watchdog has seen of the new agent in this boot.
type evidence struct {
	invocation string
	starts     int
	// The times since which the package manager is idle, the service is not running, and the server answers.
	idle, down, reachable time.Time
	tried                 time.Time // the server was last tried
}

// Run watches the open trial to its end, and removes the watchdog from the host. After an error or
// a reboot, systemd runs it again.
func (w Watchdog) Run(ctx context.Context) error {
	var seen evidence
	for {
		t, err := w.load()
		switch {
		case err != nil:
			w.Log.Error("cannot watch the new agent", "err", err)
			return w.System.RemoveWatchdog(ctx)
		case t.Outcome != open && t.Outcome != reverting:
			return errors.Join(disk.RemoveJournal(w.dir()), w.System.RemoveWatchdog(ctx))
		case w.Stopped():
			seen = evidence{}
		case t.Outcome == reverting:
			err = w.revert(ctx, t.Cause)
		case t.Alone:
			err = w.finishAbandoned(ctx)
		default:
			if cause := w.judge(ctx, &seen); cause != "" {
				err = w.revert(ctx, cause)
			}
		}
		if err == nil {
			err = wait.Sleep(ctx, w.Limits.Poll)
		}
		if err != nil {
			return err
		}
	}
}

// judge looks at the service once, and returns why the new agent has failed, or "".
func (w Watchdog) judge(ctx context.Context, e *evidence) (cause string) {
	s, err := w.System.Agent(ctx)
	if err != nil { // systemd may be re-executing itself after its own update
		return ""
	}
	if s.Invocation != e.invocation && s.Invocation != "" {
		e.invocation = s.Invocation
		e.starts++
	}
	e.idle, e.down = since(e.idle, !s.Installing), since(e.down, !s.Installing && !s.Running)
	if longer(e.idle, w.Limits.Start) && (e.tried.IsZero() || longer(e.tried, w.Limits.Connect/4)) {
		e.reachable, e.tried = since(e.reachable, w.Reached(ctx)), time.Now()
	}
	e.reachable = since(e.reachable, !e.reachable.IsZero() && !s.Installing)
	switch {
	case e.starts > maxStarts:
		return "keeps exiting"
	case longer(e.down, w.Limits.Start):
		return "does not start"
	case longer(e.reachable, w.Limits.Connect):
		return "does not connect to the server or resume the update, although the previous version connects"
	case longer(e.idle, w.Limits.Hung):
		return "does not resume the update"
	}
	return ""
}

// since returns the time from which a condition has held, or zero if it does not hold.
func since(from time.Time, holds bool) time.Time {
	switch {
	case !holds:
		return time.Time{}
	case from.IsZero():
		return time.Now()
	}
	return from
}

func longer(since time.Time, d time.Duration) bool { return !since.IsZero() && time.Since(since) > d }

// revert restores the old agent and starts it. It may be repeated after a crash.
func (w Watchdog) revert(ctx context.Context, cause string) error {
	log := w.System.AgentLog(ctx)
	if err := w.System.StopAgent(ctx); err != nil {
		return err
	}
	t, err := w.load()
	if t.Outcome == open { // otherwise the agent has passed at the last moment
		t.Outcome, t.Cause, t.Log = reverting, cause, log
		w.Log.Warn("reverting the agent's package", "cause", "the new agent "+cause)
		err = w.store(t, reverting)
	}
	if err == nil && t.Outcome == reverting {
		err = w.restore(ctx, t)
	}
	if err != nil {
		return err
	}
	return w.System.StartAgent(ctx)
}

func (w Watchdog) restore(ctx context.Context, t trial) error {
	if err := w.restorePackage(ctx, t); err != nil {
		return err
	}
	// A crash between the verdict and the start would leave the agent stopped.
	return errors.Join(w.System.StartAgent(ctx), w.store(t, reverted))
}

func (w Watchdog) restorePackage(ctx context.Context, t trial) error {
	if _, err := disk.ReadJournal(w.State); errors.Is(err, disk.ErrJournal) {
		// The new agent has not got past the installation step, so the copy lacks no change to the host.
		w.Log.Warn("restoring the journal from before the update", "err", err)
		if err := disk.CopyJournal(w.dir(), w.State); err != nil {
			return err
		}
	}
	err := w.Restore(ctx, t.Undo)
	if ctx.Err() != nil || errors.Is(err, boot.ErrForNow) {
		return errors.Join(err, ctx.Err())
	}
	if err != nil { // the old agent can at least report that, and try the undo itself
		w.Log.Error("cannot restore the agent's package; restoring only its program", "err", err)
		return w.System.RestoreProgram(ctx, t.Program)
	}
	return nil
}
