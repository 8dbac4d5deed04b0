package executor

import (
	"context"
	"errors"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/disk"
	"github.com/afloat-project/afloat/internal/agent/evidence"
	"github.com/afloat-project/afloat/internal/agent/update"
	"github.com/afloat-project/afloat/internal/base/garbage"
	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/drain"
	"github.com/afloat-project/afloat/internal/host/modprobe"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/signals"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Boots gets the host into another kernel. *boot.Kernels is the real one.
type Boots interface {
	// Able says why the host cannot be rebooted by order, nil if it can.
	Able() error
	// Default is the release that a boot takes which nobody ordered.
	Default() (release string, err error)
	// Prepare makes sure that a kernel can be booted, and gets it if need be. What is in
	// the way for now only wraps boot.ErrForNow.
	Prepare(ctx context.Context, name string, running kernel.ID) (release string, err error)
	// Confirm repeats the checks of Prepare that depend on more than the installed packages. It starts no program.
	Confirm(name, release string, running kernel.ID) error
	// Once makes the next boot take one kernel, and all after it the other.
	Once(ctx context.Context, release, otherwise string) error
	// Keep makes a kernel the default.
	Keep(ctx context.Context, release string) error
	// Reboot begins to end the boot, and returns.
	Reboot(ctx context.Context) error
	ShortBoots
}

// Rotation takes this host out of its services' rotation, and back.
type Rotation interface {
	// Leave and Enter do one short step, and are called again until Where says so. Their
	// errors say what they wait for.
	Leave(ctx context.Context) error
	Enter(ctx context.Context) error
	// Serve starts what Leave has stopped, so that it can be probed before work comes back.
	Serve(ctx context.Context) error
	// Where says whether no work reaches the host (out), and who else than afloat keeps it out.
	Where(ctx context.Context) (out bool, by string, err error)
	// Halted are the units that Leave has stopped.
	Halted() ([]string, error)
}

// Drivers are what ordered actions act through. The agent refuses a kind whose driver is nil.
type Drivers struct {
	Boots    Boots
	Units    Units
	Modules  func(Folder) Modules
	Modprobe *modprobe.Host // where modules are blocked
	Packages *update.Updater
	// Outside starts a program outside the agent's sandbox. Only SelfCheck uses it, and it may be nil.
	Outside boot.Runner
	Vendors Vendors
	// Rotation defaults to what package drain reads in Folder.Config.
	Rotation Rotation
	// Replaceable: the server may have another machine take this one's place. It then leaves
	// rotation, and waits to be taken away.
	Replaceable bool
	// RestartRules returns the host's own rules. It may be nil.
	RestartRules func() (restart.Rules, error)
	// NoPolicyChecks is set if the administrator has turned off the checks of policies.
	NoPolicyChecks bool
	// SkipSignals are the signals that the administrator has turned off.
	SkipSignals signals.Skip
	// Container is set if the host runs in a container, where the kernel's facilities may be missing.
	Container bool
}

// hands carry out ordered actions. What they know of the host is in seen.
type hands struct {
	Drivers
	modules Modules // what Drivers.Modules has made, or nil
	checks  Checks  // nil: nothing is looked at
	within  time.Duration
	// reconnect is evidence.Settings.Reconnect.
	reconnect time.Duration

	seen       handsSeen
	trials     trials
	shields    shields
	updating   *updating
	prepared   *preparedReboot
	rebooting  *rebooting
	startup    *startup
	polling    polling
	preparing  chan converge.Ready // takes what comes of the Prepare that is under way, nil for none
	probing    time.Duration       // CLOCK_BOOTTIME at which the present probes began, 0 for not yet
	probed     time.Duration       // and when the last of them ended
	until      time.Duration       // CLOCK_BOOTTIME at which to look again
	loaderRead time.Duration       // CLOCK_BOOTTIME at which the boot loader was last found suitable, 0 to read it again

	afterRevert  *afterRevert
	damage       damage        // what the last health checks found
	failingSince time.Duration // CLOCK_BOOTTIME of the first of the failed Checks in a row
}

// polling is the kind of the latest action, and since when it has been repeated.
type polling struct {
	kind  converge.Kind
	since time.Time
}

// handsSeen is the part of converge.Observed that ordered actions are about.
type handsSeen struct {
	abilities  []wire.Action
	unable     string // why a reboot is none of them
	out        bool
	outBy      string
	outLacking string   // what the way out of rotation, or back, waits for
	standard   string   // the kernel that boots by default
	hot        []string // builds of modules that can be put in place under load
	ready      converge.Ready
	probes     converge.Probes
	update     converge.UpdateStatus
	checked    converge.Checked
}

func (s handsSeen) into(o *converge.Observed) {
	o.Hot, o.Update, o.Checked = s.hot, s.update, s.checked
	o.Abilities, o.Unable, o.Out, o.OutBy, o.OutLacking, o.Default, o.Ready, o.Probes = s.abilities, s.unable, s.out, s.outBy, s.outLacking, s.standard, s.ready, s.probes
}

const (
	// lookHolds is how long the host's place in rotation and its abilities are taken to stay.
	lookHolds = time.Second
	// loaderHolds is how long a suitable boot menu is not parsed again, unless the agent changes it.
	// Each Prepare of a reboot reads it anyway.
	loaderHolds = 30 * time.Second
	// readyHolds is how long it counts that nothing is in the way of an action, and
	// objectionHolds that something is.
	readyHolds, objectionHolds = 30 * time.Second, time.Minute
	// settlingPoll is how often services are checked that only have to stay up. An exit in between is not
	// missed, because it resets the service's age. The last check comes when the settling time ends.
	settlingPoll = time.Second
	// goesDown is how long a machine may take to go down before it is asked to again.
	goesDown = 5 * time.Minute
)

func newHands(o Options) hands {
	if o.Rotation == nil {
		o.Rotation = drain.New(o.Config, o.State)
	}
	if o.VerifyWithin == 0 {
		o.VerifyWithin = evidence.DefaultWithin
	}
	h := hands{Drivers: o.Drivers, checks: o.Checks, within: o.VerifyWithin, reconnect: o.Reconnect, shields: shields{host: o.Modprobe},
		updating: &updating{}, prepared: &preparedReboot{}, rebooting: &rebooting{}, startup: newStartup(), afterRevert: &afterRevert{}}
	if tracker, able := o.Checks.(codeTracker); able {
		tracker.KeepIn(o.State)
	}
	if o.Modules != nil {
		h.modules = o.Modules(o.Folder)
	}
	return h
}

// lookAround finds out what the host can do, and whether it is in rotation. Where that cannot
// be told, it is where afloat does not want it, so that nothing follows from it.
func (h *Executor) lookAround(ctx context.Context) {
	now, err := h.machine.Uptime()
	if s := &h.hands; err != nil || now < s.until {
		return
	}
	s := &h.hands.seen
	h.hands.until = now + lookHolds
	if s.probes.Failed != "" && now > h.hands.probed+probeAgain {
		s.probes = converge.Probes{}
	}
	out, by, err := h.hands.Rotation.Where(ctx)
	if err != nil {
		out, by = h.Journal.State.Turning == converge.TurningIn, ""
		s.outLacking = "unknown whether the host is in rotation: " + err.Error()
	}
	s.out, s.outBy = out, by
	if h.Journal.State.Update.InPlace() && s.abilities != nil { // a drained host need not wait for its boot menu to be parsed
		h.lookAtPackages(ctx)
		return
	}
	s.abilities = nil
	for _, k := range handlers {
		if k.enabled(h, ctx) {
			s.abilities = append(s.abilities, k.action)
		}
	}
}

// lookAtBoots finds out whether the host can be rebooted by order.
func (h *Executor) lookAtBoots(context.Context) bool {
	if h.hands.Boots == nil {
		return false
	}
	s := &h.hands.seen
	now, _ := h.machine.Uptime() // lookAround has just read it
	if read := h.hands.loaderRead; read != 0 && now < read+loaderHolds {
		return true
	}
	s.standard, h.hands.loaderRead = "", 0
	err := h.hands.Boots.Able()
	if err == nil {
		s.standard, err = h.hands.Boots.Default()
	}
	if err == nil {
		h.hands.loaderRead = now
	}
	if unable := said(err); unable != s.unable {
		msg := "the agent can reboot this host again"
		if err != nil {
			msg = "the agent cannot reboot this host"
		}
		h.log.Info(msg, "reboot", err == nil, "why", unable)
		s.unable = unable
	}
	return err == nil
}

// handle carries out a step of an ordered action, if a is one.
func (h *Executor) handle(ctx context.Context, a converge.Action) {
	var err error
	s := &h.hands.seen
	if a.Kind == converge.Wait || h.Journal.State.Turning == converge.TurningNot {
		h.hands.startup.returned()
	}
	if h.hands.polling.kind != a.Kind {
		h.hands.polling = polling{a.Kind, time.Now()}
	}
	h.checkAfterRevert(ctx, a)
	switch a.Kind {
	case converge.Prepare:
		h.prepare(ctx, a)
	case converge.Leave:
		ready := s.ready
		s.probes, s.ready, h.hands.probing = converge.Probes{}, converge.Ready{}, 0
		s.outLacking = said(h.leave(ctx, ready))
		if u := h.hands.updating; u.leaving.IsZero() {
			u.leaving = time.Now()
		}
	case converge.Enter:
		s.outLacking = said(h.enter(ctx))
	case converge.Probe:
		h.probe(ctx)
	case converge.Check:
		h.runCheck(ctx, a.Check)
	case converge.Trial:
		h.try(ctx, a)
	case converge.Perform:
		err, h.hands.loaderRead = h.perform(ctx, a), 0
	case converge.Commit:
		err, h.hands.loaderRead = h.hands.Boots.Keep(ctx, a.Object), 0
	default:
		return
	}
	h.hands.until = 0
	h.lookAround(ctx)
	if err != nil && ctx.Err() == nil {
		h.trouble = err.Error()
		h.log.Warn("action step failed", "action", a.Kind, "object", a.Object, "err", err)
	}
}

func said(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// Backoff says how long to wait before an action is asked for again that has failed or is under way.
func (h *Executor) Backoff(a converge.Action) time.Duration {
	s := h.hands.seen
	if h.trouble != "" {
		return actAgain
	}
	if a.Kind == converge.Perform && a.Does.Replaces() { // the machine is taken away, or the order is
		return time.Second
	}
	if a.Kind == converge.Perform && a.Update != nil && s.update.Waiting != "" {
		return a.After
	}
	if s.update.Busy || a.Kind == converge.Prepare && h.hands.preparing != nil { // the action itself waits for the result
		return time.Millisecond // so that an order that has arrived is taken first
	}
	if left := h.hands.updating.round.Left; left > 0 && a.Kind == converge.Probe && !s.probes.Known && h.Journal.State.Update.Active() {
		return min(left, settlingPoll, h.hands.within/10)
	}
	// Most of these waits end within moments, and the host is out of rotation meanwhile.
	if a.Kind == converge.Leave && !s.out || a.Kind == converge.Enter && s.out && s.outBy == "" || a.Kind == converge.Probe && !s.probes.Known {
		return min(a.After, 50*time.Millisecond+time.Since(h.hands.polling.since)/4)
	}
	if a.Kind == converge.Trial && h.hands.trials.running != nil {
		if a.Phase != "" { // an order waits for these checks, and try waits for their result
			return time.Millisecond
		}
		return a.After
	}
	return 0
}

// prepare gets the host ready for an ordered action. That may take minutes, in which the
// host has to hear of other orders: it goes on beside them, and is asked for again.
func (h *Executor) prepare(ctx context.Context, a converge.Action) {
	if h.hands.preparing == nil {
		over, out, halted := make(chan converge.Ready, 1), h.hands.seen.out, h.halted(a)
		h.hands.preparing = over
		j := h.Journal.State
		go func() { over <- h.getReady(ctx, a, &j, out, halted) }() // Rest waits for it
	}
	soon := time.NewTimer(actAgain)
	defer soon.Stop()
	select {
	case h.hands.seen.ready = <-h.hands.preparing:
		h.hands.preparing = nil
	case <-soon.C:
	case <-ctx.Done():
	}
}

// Rest waits for what goes on beside the agent's steps.
func (h *Executor) Rest() {
	h.hands.afterRevert.running.Wait()
	h.hands.updating.watch.hints.rest()
	if running := h.hands.updating.watch.running; running != nil {
		<-running
	}
	if h.hands.trials.running != nil {
		<-h.hands.trials.running
	}
	if h.hands.preparing != nil {
		<-h.hands.preparing
	}
}

// getReady says what is in the way of an ordered action, once all is done that can be.
func (h *Executor) getReady(ctx context.Context, a converge.Action, j *converge.Journal, out, halted bool) converge.Ready {
	defer garbage.Allow()()
	r := converge.Ready{Nonce: a.Nonce, Out: out}
	holds := readyHolds
	var err error
	like := a.Does
	if !out {
		h.hands.prepared.kernel = checkedKernel{}
	}
	if a.Does == wire.ActionPackages {
		r.Update, like, err = h.prepareUpdate(ctx, a, j, out)
		r.Fault = err != nil
		if installs := !a.Update.Order.Undo && !r.Update.Nothing; installs && err == nil {
			h.prepareHints(ctx, a.Nonce, j, out)
		}
	} else if prepare := handlerOf(a.Does).prepare; prepare != nil {
		r.Run, err = prepare(h, ctx, a, halted)
	}
	if restarts := a.Does == wire.ActionRestart || a.Does == wire.ActionServices; err == nil && (restarts || a.Does.Boots()) {
		err = h.guardRestarts(ctx, a, j, out, r.Run)
	}
	r.Code = faultCode(err)
	if a.Does == wire.ActionVendor && a.Does.Kind().Drains(a.Object, nil) {
		like = wire.ActionReboot
	}
	if err != nil {
		r.Not, r.Passing, holds = err.Error(), errors.Is(err, boot.ErrForNow), objectionHolds
	} else if ctx, err := h.forHooks(ctx, vetoHooks, j, r); err != nil {
		r.Not, r.Passing, r.Fault = err.Error(), true, true
	} else if err := h.lastChecks(ctx, a, like, out); err != nil {
		r.Not, r.Passing = err.Error(), true
	} else if a.Kexec && a.Does.Boots() && !out {
		h.preloadImage(ctx, a, r.Run)
	}
	if now, err := h.machine.Uptime(); err == nil { // else it is asked for again
		r.Until = now + holds
	}
	return r
}

// perform carries out an ordered action, and journals what came of it. After a reboot it
// returns only if that fails, or does not come to an end.
func (h *Executor) perform(ctx context.Context, a converge.Action) error {
	if a.Update != nil { // its reboot too
		return h.stepUpdate(ctx, a)
	}
	if a.Vendor != nil {
		return h.stepVendor(ctx, a)
	}
	err := errUnable
	if perform := handlerOf(a.Does).perform; perform != nil {
		err = perform(h, ctx, a)
	}
	if errors.Is(err, errStillUp) { // it is asked for again
		return nil
	}
	if err == nil && a.Does.Replaces() || ctx.Err() != nil || a.Back {
		return err
	}
	return errors.Join(err, h.Journal.Do(ctx, func(t *disk.Tx) error {
		o, now := h.Observe(t.State())
		r := converge.Acted(a, o, err)
		r.Uptime = now
		return t.Append(r)
	}))
}

var errUnable = errors.New("the action is not enabled on this host")

// announce is called just before an action changes the host in place: it keeps the state to compare with.
func (h *Executor) announce(ctx context.Context, a converge.Action) error {
	if err := h.remember(ctx); err != nil {
		return err
	}
	h.hands.seen.probes, h.hands.probing = converge.Probes{}, 0
	h.log.Info(a.Does.Kind().Label, "object", a.Object)
	return nil
}
