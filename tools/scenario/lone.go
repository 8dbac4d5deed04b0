package main

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/alone"
	"github.com/afloat-project/afloat/internal/agent/evidence"
	"github.com/afloat-project/afloat/internal/agent/executor"
	"github.com/afloat-project/afloat/internal/agent/update"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/standalone"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/sim"
)

// loneHosts are the hosts without a server. They share only the repository with the fleet, so they do not change its timing.
type loneHosts struct {
	agents *sim.Agents // nil before the first
	hosts  []*loneHost // in the order of agents
}

// loneOptions are a lone host's settings.
type loneOptions struct {
	at     time.Duration // the time of day of its runs
	watch  time.Duration
	checks wire.HealthChecks
}

// loneHost runs "afloat-agent update" once a day: the real package alone, with a state directory of its own.
type loneHost struct {
	name string
	loneOptions
	machine sim.Lone
	agent   alone.Host
	// due is the time of its next run. One that it misses follows the boot.
	due time.Time
	// run is nil between runs. wasOff is set if the host was down at its last turn.
	run    *loneRun
	wasOff bool
	// log has a line for each run since the last "runs", and exit is the exit code of the last one.
	log  []string
	exit int
	loneTruth
}

// loneRun is a run in progress. It is a coroutine, which gives way whenever it sleeps.
type loneRun struct {
	resume func() (wakeAt time.Time, sleeps bool)
	cancel context.CancelFunc
	wakeAt time.Time
	// result and err are set once it has ended.
	result *alone.Run
	err    error
}

// lonePoll is the shortest sleep of a run. Any event of its host ends the sleep sooner.
const lonePoll = 30 * time.Second

func (w *world) addLoneHost(name string, o loneOptions) {
	if w.lone.agents == nil {
		group := sim.Group{Kernel: baseKernel, Times: sim.Times{Drain: "1ms", Boot: "50s", Act: "10s", Verify: "8s"}}
		w.lone.agents = sim.NewAgents(sim.Fleet{Groups: []sim.Group{group}}, nil, w.now())
	}
	i, machine := len(w.lone.hosts), w.lone.agents.AddLone(name, &w.repository)
	h := &loneHost{name: name, loneOptions: o, machine: machine}
	h.due = h.nextRun(w.now())
	state, log := filepath.Join(w.dir, name), slog.New(slog.DiscardHandler)
	manager := loneManager{machine: machine, faults: func() sim.PackageFaults { return w.lone.agents.PackageFaults(i) }}
	updater := update.New(update.Config{State: state, Enabled: true, Log: log},
		update.Host{Root: state, Manager: manager, Platform: func() (packages.Platform, error) { return machine.Pending().Platform, nil }})
	h.agent = alone.Host{Now: machine.Now, Progress: func(string) {}, Options: executor.Options{
		Folder: executor.Folder{State: state}, Drivers: executor.Drivers{Packages: updater},
		Machine: machine, Checks: loneChecks{}, VerifyWithin: evidence.DefaultWithin, Log: log}}
	w.lone.hosts = append(w.lone.hosts, h)
}

func (h *loneHost) nextRun(after time.Time) time.Time {
	return after.Add(-h.at).Truncate(day).Add(day + h.at)
}

// playLoneHosts brings the lone hosts to the present.
func (w *world) playLoneHosts(ctx context.Context) error {
	l := &w.lone
	for l.agents != nil {
		next := l.next()
		if err := l.agents.Run(earlier(next, w.now()), func(int, wire.Report) {}); err != nil || next.After(w.now()) {
			return err
		}
		for i, h := range l.hosts {
			w.turn(ctx, h, l.agents.Online(i))
		}
	}
	return nil
}

// next returns when a lone host next does something.
func (l *loneHosts) next() time.Time {
	at := l.agents.Next()
	for i, h := range l.hosts {
		switch online := l.agents.Online(i); {
		case online == h.wasOff: // it has gone down or come back
			return h.machine.Now()
		case h.run != nil:
			at = earlier(at, h.run.wakeAt)
		case online:
			at = earlier(at, h.due)
		}
	}
	return at
}

// turn starts a host's run if one is due, and lets it go on until it sleeps or ends.
func (w *world) turn(ctx context.Context, h *loneHost, online bool) {
	now, booted := h.machine.Now(), online && h.wasOff
	h.wasOff = !online
	req := agent.RequestOf(standalone.Defaults(), now)
	req.Watch, req.Checks = h.watch, h.checks
	switch {
	case h.run != nil:
	case booted && alone.Unfinished(h.agent.State):
		h.start(ctx, func(ctx context.Context, host alone.Host) (*alone.Run, error) { return host.Resume(ctx, req.Rules) })
		h.calm = false
	case online && !now.Before(h.due):
		h.due = h.nextRun(now)
		h.start(ctx, func(ctx context.Context, host alone.Host) (*alone.Run, error) { return host.Update(ctx, req) })
	default:
		return
	}
	h.calm = h.calm && h.machine.Calm()
	if !online {
		h.run.cancel()
	}
	run := h.run
	if sleeps := run.goOn(); sleeps {
		return
	}
	h.run = nil
	h.noteResult(run)
	if w.auditor != nil {
		w.auditor.judgeLoneRun(h, run)
	}
}

func (h *loneHost) start(ctx context.Context, command func(context.Context, alone.Host) (*alone.Run, error)) {
	run := &loneRun{}
	ctx, run.cancel = context.WithCancel(ctx)
	// A cancelled run ends at its next turn, so it needs no other way to stop.
	run.resume, _ = iter.Pull(func(yield func(time.Time) bool) {
		defer run.cancel()
		host := h.agent
		host.Executor = loneExecutor{h.machine, func(d time.Duration) { yield(h.machine.Now().Add(max(d, lonePoll))) }}
		run.result, run.err = command(ctx, host)
	})
	h.run = run
	h.beginRun(h.machine)
}

// goOn reports whether the run has gone to sleep again.
func (r *loneRun) goOn() (sleeps bool) {
	r.wakeAt, sleeps = r.resume()
	return sleeps
}

func (h *loneHost) noteResult(run *loneRun) {
	var text string
	switch r := run.result; {
	case errors.Is(run.err, alone.ErrInterrupted):
		h.exit, text = 1, "interrupted"
	case run.err != nil:
		h.exit, text = 1, "error: "+run.err.Error()
	case r == nil:
		return
	default:
		h.exit, text = r.Outcome.ExitCode(), fmt.Sprint(r.Outcome, ": ", r.Summary())
	}
	h.log = append(h.log, h.machine.Now().Format("Jan 2 15:04 ")+text)
}

// close cuts the power of the hosts, so that no run outlasts the script.
func (l *loneHosts) close() {
	for i, h := range l.hosts {
		if h.run != nil {
			l.agents.PowerOff(i, forever)
			h.run.cancel()
			h.run.goOn()
		}
	}
}
