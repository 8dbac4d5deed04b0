// Package agent is the daemon on each host. It keeps the host's journal, asks
// the server what the host should be, carries out what converge decides, and
// reports. Without a server it goes on with what the journal says.
//
// One goroutine, Run's, owns the host: it alone steps. Others bring it what
// came from outside (orders, crash evidence) and take its reports away.
package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/afloat-project/afloat/internal/agent/client"
	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/disk"
	"github.com/afloat-project/afloat/internal/agent/executor"
	"github.com/afloat-project/afloat/internal/agent/settings"
	"github.com/afloat-project/afloat/internal/agent/update"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/crash"
	"github.com/afloat-project/afloat/internal/host/drain"
	"github.com/afloat-project/afloat/internal/host/vendorpatch"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Options are what an Agent is made of. Kernel, Machine and Log are needed;
// the rest has a zero value that works.
type Options struct {
	Folder
	executor.Drivers
	Kernel  executor.Kernel
	Machine executor.Machine
	Crash   executor.CrashSource // nil: no kernel log
	// Checks are asked before and after a reboot; nil: the server has to be reached again.
	Checks executor.Checks
	// VerifyWithin is how long after its boot a new kernel may take to prove itself, until
	// the host goes back to the one before. 10 minutes unless said otherwise.
	VerifyWithin time.Duration
	// BundleCache is the address of an HTTP cache that is asked for bundles first, "" for none.
	BundleCache string
	Log         *slog.Logger
	Version     string
	Limits      converge.Limits
	Timing      Timing
	// Console has the kernel send its log to the server; nil: it does not.
	Console Console
	// Settings give the name, labels, ceiling and rotation. If nil, New reads them from Config.
	Settings *settings.Settings
	// Metrics is the file for Prometheus's node exporter, "" for none.
	Metrics string
	// Fingerprint tells this machine from its copies.
	Fingerprint boot.Fingerprint
	// Facts describes the system. It may be nil.
	Facts func() (wire.Facts, error)
	// ModuleTrust reads which module signatures the kernel accepts. It may be nil.
	ModuleTrust func() *wire.ModuleTrust
	// Usage reads the resource counters of the host and its services. It may be nil.
	Usage func(uptime time.Duration) *wire.Usage
	// UpdateStamp changes when packages are installed or a reboot is requested. It may be nil.
	UpdateStamp func() string
	// NewUpdater makes Drivers.Packages once the command line has the settings. It may be nil.
	NewUpdater func(update.Config) *update.Updater
	// Vendor sees and drives the live patches of other vendors. It may be nil.
	Vendor *vendorpatch.Service
	// Ticks replace the clock of the fallback, so that a test can play weeks. It may be nil.
	Ticks <-chan time.Time
}

// Folder names the host's state and configuration directories.
type Folder = executor.Folder

// Settings are the settings that Join can store.
type Settings = settings.Host

// Defaults of Folder.
const (
	DefaultState  = "/var/lib/afloat"
	DefaultConfig = "/etc/afloat"
)

// loaded returns s, or if that is nil the settings in a folder.
func loaded(s *settings.Settings, f Folder) (*settings.Settings, error) {
	if s != nil {
		return s, nil
	}
	s = settings.New(&f.State, &f.Config)
	return s, s.Load()
}

func (o Options) executor(ceiling fleet.Mode) executor.Options {
	if o.Rotation == nil && o.Settings != nil {
		r := drain.New(o.Config, o.State)
		r.Config, o.Rotation = o.Settings.Rotation, r
	}
	if o.Vendor != nil {
		o.Vendors = o.Vendor
	}
	if o.Settings != nil {
		o.RestartRules, o.SkipSignals = o.Settings.Restarts, o.Settings.SkipSignals
	}
	o.NoPolicyChecks = o.Settings != nil && !o.Settings.PolicyChecks
	return executor.Options{Folder: o.Folder, Drivers: o.Drivers, Kernel: o.Kernel, Machine: o.Machine, Crash: o.Crash,
		Checks: o.Checks, VerifyWithin: o.VerifyWithin, Reconnect: o.Timing.Reconnect, Limits: o.Limits.OrDefaults(), Ceiling: ceiling, Log: o.Log,
		PinnedKeysOnly: o.Settings != nil && o.Settings.PinnedKeysOnly}
}

// Timing is how often the agent does what it does unasked. Zero means default.
type Timing struct {
	Orders time.Duration // 60 s
	Beat   time.Duration // 30 s
	Look   time.Duration // 5 s: at the host itself, for what changed without the agent
	Ack    time.Duration // 5 s: how long a report or a request may go unanswered
	// Silence is how long a connection may go without orders before it is replaced: 3 min.
	Silence time.Duration
	// Reconnect is how long the health checks wait for the server: 1 min, or VerifyWithin if that is shorter.
	Reconnect time.Duration
}

func (t Timing) withDefaults() Timing {
	for _, d := range []struct {
		value *time.Duration
		usual time.Duration
	}{{&t.Orders, time.Minute}, {&t.Beat, 30 * time.Second}, {&t.Look, 5 * time.Second}, {&t.Ack, 5 * time.Second}} {
		if *d.value == 0 {
			*d.value = d.usual
		}
	}
	return t
}

// Agent is a host's daemon.
type Agent struct {
	o      Options
	id     client.Identity
	host   *executor.Executor
	link   *client.Link
	faults chan crash.Fault

	blind   atomic.Pointer[string]  // why the kernel log cannot be followed, nil if it can
	updates atomic.Pointer[updates] // nil before the first look
	acted   chan struct{}           // says that what updates wait for may be another thing
	console chan pointed            // size 1: only the newest counts
	watch   chan struct{}           // size 1: see followBusy
	busy    atomic.Pointer[[]wire.Busy]

	health     healthMonitor
	services   serviceSurvey
	role       atomic.Pointer[string] // nil until followRole has a result
	trust      atomic.Pointer[wire.ModuleTrust]
	checked    atomic.Pointer[wire.SelfCheck] // never nil, which tells the server that this agent can check itself
	checkAsked chan uint64                    // size 1: see askForCheck
	checkDone  chan struct{}                  // size 1

	last     converge.Action // the last that says where the host stands
	refusals []wire.Refusal  // not acknowledged yet
	shielded *wire.Shield    // at the last look at the modules
	listed   bool            // the server has asked for the names of the loaded modules
	measured []byte          // what Options.Metrics has

	stops drain.StopFinder

	asked   askedOfPackages
	history historyKeeper

	fallback *wire.Fallback // as stored, or nil
	standsBy atomic.Bool    // the journal has a local order
}

// New opens an agent of a host that has joined. It wraps ErrNotJoined otherwise.
func New(o Options) (*Agent, error) {
	id, err := client.LoadIdentity(o.State)
	if err != nil {
		return nil, fmt.Errorf("start agent: %w", err)
	}
	if o.Settings, err = loaded(o.Settings, o.Folder); err != nil {
		return nil, fmt.Errorf("start agent: %w", err)
	}
	o.Timing = o.Timing.withDefaults()
	a := &Agent{o: o, id: id, faults: make(chan crash.Fault), acted: make(chan struct{}, 1), console: make(chan pointed, 1), watch: make(chan struct{}, 1)}
	a.checkAsked, a.checkDone = make(chan uint64, 1), make(chan struct{}, 1)
	a.checked.Store(&wire.SelfCheck{})
	line := client.Options{State: o.State, BundleCache: o.BundleCache, Orders: o.Timing.Orders, Beat: o.Timing.Beat, Ack: o.Timing.Ack, Silence: o.Timing.Silence, Uptime: o.Machine.Uptime, Usage: o.Usage, Log: o.Log}
	line.Fallback = o.Settings.Standalone.FallbackAfter > 0
	a.health.wake, a.services.wake = make(chan struct{}, 1), make(chan struct{}, 1)
	if a.link, err = client.New(line, id); err != nil {
		return nil, fmt.Errorf("start agent: %w", err)
	}
	if o.Packages != nil {
		o.Packages.Guard = o.newGuard(o.Outside, func(context.Context) bool { return a.link.Spoken() > 0 })
	}
	a.host = executor.New(o.executor(o.Settings.Ceiling), &executor.Daemon{
		Fetch: a.link.Bundle, Reached: func() bool { return a.link.Spoken() > 0 },
		Blind: func() string {
			if why := a.blind.Load(); why != nil {
				return *why
			}
			return ""
		},
	})
	return a, nil
}

// Run converges until ctx ends. It returns an error only if it cannot even
// begin; whatever happens later is reported and tried again.
func (a *Agent) Run(ctx context.Context) error {
	ctx = a.guardLogs(ctx)
	if err := a.begin(ctx); errors.Is(err, context.Canceled) { // a stop during the start is no failure
		return nil
	} else if err != nil {
		return fmt.Errorf("run agent: %w", err)
	}
	a.checkFingerprint()
	a.loadHistory()
	a.readTrust() // before the first report, which may get the host a live patch
	beyond := context.WithoutCancel(ctx)
	line, hangUp := context.WithCancel(beyond)
	var children sync.WaitGroup
	children.Go(func() { a.link.Run(line) })
	children.Go(func() { a.followLog(ctx) })
	children.Go(func() { a.followUpdates(ctx) })
	children.Go(func() { a.followPackages(ctx) })
	children.Go(func() { a.followServices(ctx) })
	if v := a.o.Vendor; v != nil {
		children.Go(func() { v.Follow(ctx, a.o.Timing.Look, a.host.Stopped) })
	}
	children.Go(func() { a.sendLog(ctx) })
	children.Go(func() { a.followRole(ctx) })
	children.Go(func() { a.followHealth(ctx) })
	children.Go(func() { a.followBusy(ctx) })
	children.Go(func() { a.followChecks(ctx) })
	children.Go(func() { a.followLocalRuns(ctx) })
	defer children.Wait()
	defer hangUp()
	for ctx.Err() == nil {
		a.turn(ctx)
	}
	a.host.Rest()
	a.host.Close(ctx)
	a.end(beyond)
	return nil
}

// end marks the boot as ended in order if the machine goes down: then the next
// boot is no crash. The server is told which way it goes, so that it can miss a
// host that does not come back. A mere stop of the agent says nothing about the boot.
func (a *Agent) end(ctx context.Context) {
	going := a.o.Machine.Going(ctx)
	if going == "" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	if err := a.host.MarkShutdown(ctx); err != nil {
		a.o.Log.Error("cannot record the clean shutdown; the next boot may be reported as unexpected", "err", err)
	}
	a.link.Leave(ctx, going)
}

// begin takes back a shutdown mark of this boot: the host is up after all.
func (a *Agent) begin(ctx context.Context) error {
	boot, err := a.o.Machine.Boot()
	if err != nil {
		return err
	}
	err = a.host.Journal.Do(ctx, func(t *disk.Tx) error {
		if j := t.State(); j.Boot == boot && j.Ended {
			return t.Append(converge.Record{Kind: converge.RecordResumed, Boot: boot})
		}
		return nil
	})
	if errors.Is(err, disk.ErrJournal) { // Run reports it
		return nil
	}
	return err
}

// turn takes one step, reports, and waits if there is nothing to do.
func (a *Agent) turn(ctx context.Context) {
	action, err := a.host.Step(ctx)
	if ctx.Err() != nil {
		return
	}
	if err != nil {
		a.o.Log.Error("cannot take the next step; retrying", "err", err)
		action = converge.Action{Kind: converge.Wait, Phase: wire.PhaseWaiting, Reason: err.Error()}
	}
	a.note(action)
	a.standsBy.Store(a.host.Journal.State.LocalOrder != nil)
	a.link.Show(a.host.Proof())
	if action.Phase != "" { // a mere note does not say where the host stands
		a.publish(ctx)
	}
	a.host.Finish(ctx, action)
	if action.Kind == converge.Perform {
		wait.Signal(a.acted)
	}
	a.events(ctx, a.pause(action))
}

// pause is how long to wait for events before the next step.
func (a *Agent) pause(action converge.Action) time.Duration {
	switch {
	case action.Kind == converge.Wait && action.After > 0:
		return min(a.o.Timing.Look, action.After)
	case action.Kind == converge.Wait:
		return wait.Aligned(a.o.Timing.Look)
	}
	return a.host.Backoff(action)
}

// note keeps where the host stands, and what it refused.
func (a *Agent) note(action converge.Action) {
	if action.Phase != "" {
		if action.Phase != a.last.Phase || action.Reason != a.last.Reason {
			a.o.Log.Debug("host state changed", "phase", action.Phase, "reason", action.Reason)
		}
		a.last = action
	}
	if action.Refusal != nil {
		a.refuse(*action.Refusal)
	}
}

const maxRefusals = 32

// refuse remembers a refusal until the server has acknowledged it.
func (a *Agent) refuse(r wire.Refusal) {
	if !a.link.Told(r.ID) {
		for _, have := range a.refusals {
			if have.ID == r.ID {
				return
			}
		}
		a.o.Log.Warn("refused an order from the server", "what", r.What, "bundle", r.Digest.Short(), "reason", r.Reason)
		a.refusals = append(a.refusals, r)
		a.refusals = a.refusals[max(0, len(a.refusals)-maxRefusals):]
	}
}

// events takes what has come in, waiting for the first for at most d.
func (a *Agent) events(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	case <-a.checkDone:
	case got := <-a.link.Orders:
		a.take(got)
	case file := <-a.link.Lists:
		a.takeList(ctx, file)
	case f := <-a.faults:
		a.crash(ctx, f)
	}
}

// take verifies orders. What does not verify is refused and reported.
func (a *Agent) take(got client.Received) {
	d, err := wire.OpenDesired(a.link.OrderKey(), got.Orders.Desired, a.id.Host)
	if err != nil {
		a.refuse(*converge.RefuseOrder(err.Error()))
		return
	}
	a.host.Offer(d, got.Orders.Desired, got.Sent)
	a.point(got, d.Epoch)
	a.watches(got.Orders)
	a.keepFallback(got.Orders.Fallback)
	a.link.NoteEnrollment(got.Orders)
	a.askForCheck(got.Orders.Check)
	a.takeMonitor(got.Orders.Monitor)
	if a.o.Packages != nil {
		a.o.Packages.OrderRefresh(got.Orders.Refresh)
	}
	a.listed = got.Orders.Modules
	a.history.acknowledge(got.Orders.History)
	a.asked.updates, a.asked.installed, a.asked.origins, a.asked.binaries = got.Orders.Updates, got.Orders.Installed, got.Orders.Origins, got.Orders.Binaries
	a.host.ExpectPackages(d, got.Orders.Upcoming)
	if err := a.host.OfferPackages(d, got.Orders.Packages); err != nil {
		a.refuse(*converge.RefuseOrder(err.Error()))
	}
	if got.Orders.Permit == nil {
		a.host.Permit = nil // it was taken back
		return
	}
	p, err := wire.OpenPermit(a.link.OrderKey(), *got.Orders.Permit)
	if err == nil {
		a.host.Permit, err = converge.Admit(a.host.Permit, p, got.Sent)
	}
	if err != nil {
		a.refuse(*converge.RefuseOrder(err.Error()))
	}
}

// takeList makes a publisher's list of withdrawals this host's. One that is refused is reported.
func (a *Agent) takeList(ctx context.Context, file []byte) {
	switch newer, err := a.host.TakeList(ctx, file); {
	case errors.Is(err, disk.ErrSuperseded): // the server offers it for hosts that do not follow the rotation
	case errors.Is(err, bundle.ErrUnknownPublisher) && a.host.PublisherKeys().None(): // it is fetched again once a key is pinned
	case err != nil:
		a.refuse(*converge.RefuseOrder(err.Error()))
	case newer:
		a.o.Log.Info("accepted the publisher's withdrawal list", "list", bundle.DigestOf(file).Short())
	}
}
