package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/agent/alone"
	"github.com/afloat-project/afloat/internal/agent/client"
	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/disk"
	"github.com/afloat-project/afloat/internal/agent/notice"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// fallbackFile has the last wire.Fallback.
const fallbackFile = "fallback.json"

// keepFallback stores the server's blocks and the host's turn. f is nil in orders that say nothing about them.
func (a *Agent) keepFallback(f *wire.Fallback) {
	if f == nil {
		return
	}
	if old := a.fallback; old != nil && f.Turn == old.Turn && slices.Equal(f.Blocked, old.Blocked) {
		return
	}
	if err := safefile.ReplaceJSON(filepath.Join(a.o.State, fallbackFile), f, "", 0o600); err != nil {
		a.o.Log.Warn("cannot store the server's blocked versions; retrying", "err", err)
		return
	}
	a.fallback = f
}

// readFallback returns the zero value if no server has sent one.
func readFallback(state string) (known wire.Fallback, err error) {
	path := filepath.Join(state, fallbackFile)
	data, err := safefile.Bytes(path, wire.MaxMessage)
	if err == nil {
		err = json.Unmarshal(data, &known)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return known, fmt.Errorf("read the server's blocked versions in %s: %w", path, err)
	}
	return known, nil
}

func (o Options) fallbackSlot(host fleet.HostID) alone.Slot {
	known, _ := readFallback(o.State) // fallbackRequest reports a damaged file
	return alone.Slot{Host: string(host), Turn: known.Turn}
}

// followLocalRuns starts the fallback until ctx ends. It also finishes each local run whose process
// has died, because the daemon takes no orders during one.
func (a *Agent) followLocalRuns(ctx context.Context) {
	host, err := a.o.Alone()
	if err != nil {
		return
	}
	now, ticks := time.Now(), a.o.Ticks
	if ticks == nil {
		ticks = time.Tick(a.o.Timing.Orders)
	} else {
		host.Now = func() time.Time { return now }
	}
	s, started := a.o.Settings.Standalone, now
	state, _ := alone.Load(a.o.State) // a run reports a damaged file
	var mailed string                 // a run that cannot be finished is returned at every tick
	report := func(run *alone.Run, err error) {
		a.logRun(run, err)
		if run != nil && run.ID != mailed && run.Outcome != alone.Rebooting {
			mailed = run.ID
			a.mailRun(ctx, run)
		}
	}
	for lastRun := state.Updated; ; {
		if alone.Unfinished(a.o.State) || a.standsBy.Load() {
			report(host.Resume(ctx, RequestOf(s, host.Now()).Rules))
		}
		now = host.Now()
		at := alone.NextFallback(s, a.o.fallbackSlot(a.id.Host), a.link.Contact().Last, lastRun, now)
		hasTried := now.Sub(started) > client.StaleAfter // a host that was powered off has yet to connect
		if hasTried && !at.IsZero() && !at.After(now) {
			lastRun = now
			report(a.fallBack(ctx, host))
		}
		select {
		case <-ctx.Done():
			return
		case now = <-ticks:
		}
	}
}

func (a *Agent) fallBack(ctx context.Context, host alone.Host) (*alone.Run, error) {
	req, err := a.o.fallbackRequest(host.Now())
	if err != nil {
		return nil, err
	}
	a.o.Log.Warn("updating the host without its server", "last_contact", a.link.Contact().Last)
	return host.Update(ctx, req)
}

// fallbackRequest returns the update of a host that has lost its server. It is allowed only where the server could have ordered one.
func (o Options) fallbackRequest(now time.Time) (req alone.Request, err error) {
	j, err := disk.ReadJournal(o.State)
	switch {
	case err != nil:
		return req, err
	case !o.Packages.Enabled:
		return req, errors.New(`agent.yaml lacks "packages: true"`)
	case converge.Mode(j.Desired, o.Settings.Ceiling) != fleet.ModeAct:
		return req, errors.New("the host is in observe mode")
	}
	known, err := readFallback(o.State)
	if err != nil {
		return req, err
	}
	req = RequestOf(o.Settings.Standalone, now)
	req.Kind, req.Avoid, req.Watch, req.Refresh = alone.KindFallback, known.Blocked, o.Limits.Proven, o.Packages.Refresh != 0
	return req, nil
}

// mailRun names no package and quotes no log: see notice.Host.Outside. A second agent on the machine sends no mail.
func (a *Agent) mailRun(ctx context.Context, run *alone.Run) {
	if a.o.State != DefaultState {
		return
	}
	s := a.o.Settings
	to := notice.Host{Root: "/", Name: s.Hostname(), Mail: s.Standalone.Mail, MailOn: s.Standalone.MailOn, Outside: a.o.Outside}
	result := notice.Run{Failed: run.Outcome.ExitCode() != 0, Changed: run.Changed(), Hints: len(run.Hints), NewHint: run.NewHint,
		Summary: fmt.Sprintf("Result of the %s without the server: %s.", run.Kind, run.Outcome), Details: "For details, run: sudo afloat-agent history"}
	if err := to.SendMail(ctx, result); err != nil {
		a.o.Log.Warn("cannot mail the result of the local update", "err", err)
	}
}

func (a *Agent) logRun(run *alone.Run, err error) {
	switch {
	case err != nil:
		a.o.Log.Warn("cannot update the host without the server", "err", err)
	case run == nil:
	case run.Outcome.ExitCode() != 0:
		a.o.Log.Error("the local update has failed", "outcome", run.Outcome, "summary", run.Summary())
	default:
		a.o.Log.Info("the local update has ended", "outcome", run.Outcome, "summary", run.Summary())
	}
}
