package executor

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/evidence"
	"github.com/afloat-project/afloat/internal/agent/update"
	"github.com/afloat-project/afloat/internal/base/garbage"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/host/compare"
	"github.com/afloat-project/afloat/internal/host/configtest"
	"github.com/afloat-project/afloat/internal/host/probe"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Checks look at the host around a disruption. *probe.Host is the real one.
type Checks interface {
	// State is what has to be the same after a disruption.
	State(ctx context.Context) (probe.State, error)
	// Starting returns what the host is still starting, or "". It waits a few seconds for the boot to finish.
	Starting(ctx context.Context) (string, error)
	// Checks says what the owner's own checks find wrong.
	Checks(ctx context.Context, config string) []string
	// PolicyChecks describes the checks of a policy that fail.
	PolicyChecks(ctx context.Context, all wire.HealthChecks) []string
	// Vetoes are the reasons not to disrupt the host's services right now, Objections all
	// those not to reboot it.
	Vetoes(ctx context.Context, config string) []string
	Objections(ctx context.Context, config string) []string
	// Losses are what would not survive a reboot.
	Losses(ctx context.Context, config string) (probe.Losses, error)
	// PackageStamp returns a text that changes when a package is installed or removed.
	PackageStamp() string
	// Changes are what a reboot would take back. They hold none up.
	Changes(ctx context.Context) []string
	// Stale are services that run code from before an update.
	Stale() ([]probe.Stale, error)
	// Services describes the running services, and ServiceStamp changes when that description may have.
	Services(ctx context.Context, rules restart.Rules, since time.Time) ([]restart.Service, error)
	ServiceStamp() string
	// TestConfigurations returns the units whose configuration on disk fails its test.
	TestConfigurations(ctx context.Context, config string, units []string) ([]configtest.Failure, error)
	// Snapshot returns what the host has, and Missing what it has lost of that.
	Snapshot(ctx context.Context) (compare.Snapshot, error)
	Missing(ctx context.Context, config string, before compare.Snapshot) ([]compare.Entry, error)
	// Crashes returns when the processes of services have died of a fault.
	Crashes(ctx context.Context, q probe.CrashQuery) (probe.Crashes, error)
	// Pending is what updates wait for on a host that runs a kernel.
	Pending(ctx context.Context, running string) (wire.Pending, error)
	// Modules are those of the kernel that are loaded, and who can get others loaded.
	Modules() (wire.Modules, error)
	// Probe tries what any host must be able to do, and what its owner names.
	Probe(ctx context.Context, config string, once bool) ([]probe.Result, error)
	// Dumps says how often programs have dumped core lately, by the unit they were of.
	Dumps(ctx context.Context, within time.Duration) (map[string]int, error)
	// Busy are the functions that keep the kernel busy. It takes a while.
	Busy(ctx context.Context) ([]wire.Busy, error)
	// BootTook is how long the last boot took, 0 while it goes on.
	BootTook(ctx context.Context) (time.Duration, error)
}

const (
	// probeAgain is when a host that is not fit for use is looked at again.
	probeAgain    = time.Minute
	unreachable   = "the server is unreachable"
	stillStarting = "systemd is still starting "
	// maxReexaminations is enough for a service that stops, and starts again, during one run of the health checks.
	maxReexaminations = 2
	// beforeFile holds the host's state from before the last ordered reboot or restart.
	beforeFile = "before-reboot.json"
)

// remember keeps how the host is, to compare it with after it was disrupted.
func (h *Executor) remember(ctx context.Context) error {
	if h.hands.checks == nil {
		return nil
	}
	s, err := h.state(ctx, true)
	if err != nil {
		return err
	}
	return h.storeBaseline(s)
}

// keepStable removes from the stored state what the drain has changed.
func (h *Executor) keepStable(ctx context.Context) error {
	before, err := h.remembered()
	if err != nil || before == nil {
		return h.remember(ctx)
	}
	now, err := h.state(ctx, false)
	if stable := before.Stable(now); err == nil && len(now.Since(*before)) > 0 {
		return h.storeBaseline(stable)
	}
	return err
}

func (h *Executor) storeBaseline(s probe.State) error {
	return safefile.ReplaceJSON(filepath.Join(h.Journal.Dir, beforeFile), s, "", 0o600)
}

// state returns the host's state, and the results of its probes if probes is set.
func (h *Executor) state(ctx context.Context, probes bool) (probe.State, error) {
	var results []probe.Result
	var probeErr error
	var probing sync.WaitGroup
	if probes {
		probing.Go(func() { results, probeErr = h.hands.checks.Probe(ctx, h.config, true) })
	}
	s, err := h.hands.checks.State(ctx)
	probing.Wait()
	s.Probes = results
	return s, cmp.Or(err, probeErr)
}

// remembered is nil if no state was kept.
func (h *Executor) remembered() (*probe.State, error) {
	data, err := safefile.ReadFile(filepath.Join(h.Journal.Dir, beforeFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var s probe.State
	if err == nil {
		err = json.Unmarshal(data, &s)
	}
	if err != nil {
		return nil, fmt.Errorf("read the host's state from before the reboot: %w", err)
	}
	return &s, nil
}

// probe runs the health checks after an action once, and keeps their result.
func (h *Executor) probe(ctx context.Context) {
	defer garbage.Allow()()
	now, err := h.machine.Uptime()
	if err != nil {
		return
	}
	u, j := h.hands.updating, &h.Journal.State
	if h.hands.probing == 0 {
		h.hands.probing, u.judged, u.signals = now, evidence.Verification{}, evidence.Signals{}
		u.downs, u.stops, u.jobs, u.revival = update.Downs{}, nil, nil, revival{}
	}
	h.reviveWorkloads(ctx, now)
	if len(u.downs.Ignored()) > 0 {
		h.sortDowns(ctx, now, nil)
	}
	e := h.examine(ctx, now)
	// A failure may be someone else's stop. And a check may have passed because such a service has just come back.
	for range maxReexaminations {
		dependsOnStops := len(e.Wrong) > 0 || len(u.downs.Ignored()) > 0
		if !dependsOnStops || e.Starting || !h.sortDowns(ctx, now, e.Wrong) {
			break
		}
		e = h.examine(ctx, now)
	}
	if ctx.Err() != nil {
		return
	}
	if later, err := h.machine.Uptime(); err == nil { // the checks may have taken a minute each
		now = later
	}
	e.Began, e.Now = h.hands.probing, now
	e.UnhealthyBefore = len(e.Wrong) > 0 && h.unhealthyBefore()
	h.addOthers(ctx, &e)
	settings := h.watchSettings()
	settings.Drains = (len(e.Stops) > 0 || e.SignalFails) && h.Drains()
	var r evidence.Result
	r, u.judged = u.judged.Judge(e, j, settings)
	if passed := r.Known && len(e.Wrong) == 0; passed {
		if err := h.judgeWay(); err != nil {
			h.log.Warn("cannot record the result of the reboot", "err", err)
		}
	}
	if j.Update.Active() {
		h.noteUpdateResult(ctx, r)
	} else if r.Failed != "" && j.OrderedAction != nil && j.OrderedAction.Action != wire.ActionPackages {
		r.Failed = h.namingUnloaded(ctx, r.Failed, r.Symptom)
	}
	h.hands.seen.probes, h.hands.probed = r.Probes, now
}

// noteUpdateResult adds to the status of an update what its search and its report need of the health checks.
func (h *Executor) noteUpdateResult(ctx context.Context, r evidence.Result) {
	u, j := h.hands.updating, &h.Journal.State
	u.outside = r.Outside
	h.showTroubles()
	if r.Failed != "" {
		h.hands.seen.update.Fault = h.probeFault(ctx, r)
	}
	h.hands.seen.update.PassedTests, h.hands.seen.update.Signals = nil, slices.Concat(u.signals.Last, u.starts.Load().of(j.Update))
	h.hands.seen.update.Workloads = u.revival.Revived
	if r.Known && r.Failed == "" {
		h.hands.seen.update.PassedTests = h.passedTests(ctx, j.Update)
		h.hands.seen.update.NeedReboot = h.NeedReboot()
	}
	if r.Known && h.hands.Packages != nil {
		_, scope := h.scopeOf(j)
		h.hands.seen.update.Downtime = h.hands.Packages.Downtime(ctx, j.Update.Of, h.beganAt(j), scope.Touched, u.downs.Ignored())
		h.hands.seen.update.ByOthers = h.foreignRestarts(ctx, j, h.hands.seen.update)
	}
}

// examine runs the action's own check, the comparison, the signals, the host's checks and the policy's, until one of them fails.
func (h *Executor) examine(ctx context.Context, now time.Duration) (e evidence.Examination) {
	h.hands.damage, h.hands.updating.failing = damage{}, nil
	final, unmet := h.verify(ctx)
	if t := h.hands.updating.failing; t != nil {
		return evidence.Examination{Wrong: []verdict.Observation{t.Observation()}, Final: final, Starting: t.Code == ""}
	}
	if unmet != nil {
		return evidence.Examination{Wrong: failure(unmet), Final: final}
	}
	_, acted := evidence.Disrupted(&h.Journal.State)
	e.Wrong = h.unfit(ctx, acted)
	e.Final, e.Lost = len(h.hands.damage.crashed) > 0, h.hands.damage.unlikelyToReturn()
	if len(e.Wrong) == 0 && (acted || h.Journal.State.StillDown()) {
		e = h.examineSignals(ctx, now)
	}
	if len(e.Wrong) == 0 && h.hands.checks != nil { // they may take long, and need the rest
		e.Wrong = h.hostChecks(ctx)
	}
	if len(e.Wrong) == 0 {
		failing, forgiven := h.failingAfterAction(ctx, now-h.hands.probing)
		e.Wrong, e.Forgiven = verdict.Observe(verdict.PolicyCheck, "", failing...), e.Forgiven || forgiven
	}
	return e
}

// unhealthyBefore reports whether the last action found the host failing its checks, or the unit that it was to restart failed.
func (h *Executor) unhealthyBefore() bool {
	last := h.Journal.State.OrderedAction
	if c, _ := h.comparisonFor(last); last == nil || c != nil && c.Unhealthy && len(h.hands.damage.wrong) == 0 {
		return true
	}
	before, _ := h.remembered() // without it, nothing excuses the failure
	ordered := strings.Split(last.Object, ",")
	return before != nil && slices.ContainsFunc(before.Failed, func(name string) bool { return slices.Contains(ordered, name) })
}

// verify runs the kind's own check of the last ordered action. Until that passes
// the host stays out of rotation, whatever is ordered now.
func (h *Executor) verify(ctx context.Context) (final bool, err error) {
	j := h.Journal.State
	if last := j.OrderedAction; last != nil && (last.Done || j.Update.Active()) && last.Nonce != j.LastSatisfied {
		if verify := handlerOf(last.Action).verify; verify != nil {
			return verify(h, ctx, *last)
		}
	}
	return false, nil
}

// unfit is what is wrong with the host, the first kind of it.
func (h *Executor) unfit(ctx context.Context, acted bool) []verdict.Observation {
	if err := h.hands.Rotation.Serve(ctx); err != nil {
		return failure(err)
	}
	if h.daemon != nil && !h.daemon.Reached() {
		return verdict.Observe(verdict.Unreachable, "", unreachable)
	}
	if h.hands.checks == nil {
		return nil
	}
	// A host that an action has broken stays out of rotation also after the order is called off.
	if j := &h.Journal.State; acted || j.StillDown() {
		since, _ := evidence.Disrupted(j)
		s := scope{restarted: h.hands.updating.round.Renewed, ignored: h.hands.updating.downs.Ignored(), crashesSince: h.wallTime(since)}
		if !acted {
			s.crashesSince = time.Now().Add(-2 * probeAgain)
		}
		// The built-in probes test the kernel. If an update kept it running, they can wait until the host is back in rotation.
		probes := !j.Update.InPlace() || probe.HasProbes(h.config)
		s.update = j.Update.Active() || j.Desired.Action == wire.ActionPackages || !acted
		if h.hands.damage = h.worse(ctx, j, s, probes); len(h.hands.damage.wrong) > 0 {
			return h.hands.damage.wrong
		}
	}
	return nil
}

// hostChecks returns the administrator's checks that fail. It may run beside Step.
func (h *Executor) hostChecks(ctx context.Context) []verdict.Observation {
	return verdict.Observe(verdict.HostCheck, "", h.hands.checks.Checks(ctx, h.config)...)
}

// worse is what the ordered action has done to the host. After an update, failed jobs do not count.
func (h *Executor) worse(ctx context.Context, j *converge.Journal, s scope, probes bool) (d damage) {
	starting, err := h.hands.checks.Starting(ctx)
	switch {
	case err != nil:
		return damage{wrong: failure(err)}
	case starting != "":
		return damage{wrong: verdict.Observe(verdict.BootUnready, "", stillStarting+starting)}
	}
	before, err := h.remembered()
	if err != nil {
		return damage{wrong: failure(err)}
	}
	var comparing sync.WaitGroup
	comparing.Go(func() { d = h.compareWith(ctx, j, s) })
	now, err := h.state(ctx, probes)
	comparing.Wait()
	switch {
	case err != nil:
		return damage{wrong: failure(err)}
	case before == nil:
		return d
	case s.update && h.hands.Packages != nil:
		now.Failed = h.hands.Packages.WithoutTasks(ctx, now.Failed)
	}
	var worse []verdict.Observation
	for _, o := range evidence.WithoutUnits(now.Since(before.WithoutRetiredMounts()), s.ignored) {
		if o.Code == verdict.MountLost && s.update && (s.inRotation || !d.rebooted) {
			o.Code = verdict.Unmounted
			d.unmounted = append(d.unmounted, o)
			continue
		}
		worse, d.lasting = append(worse, o), d.lasting || o.Code == verdict.MountLost || o.Code == verdict.NetworkLost
	}
	d.wrong = append(worse, d.wrong...)
	return d
}

// objections are what speaks against an ordered action right now, nil for nothing.
func (h *Executor) objections(ctx context.Context, does wire.Action) error {
	if h.hands.checks == nil {
		return nil
	}
	if !does.Boots() {
		return joined(h.hands.checks.Vetoes(ctx, h.config))
	}
	var all []string
	var asking sync.WaitGroup
	asking.Go(func() { all = h.hands.checks.Objections(ctx, h.config) })
	lost, err := h.hands.checks.Losses(ctx, h.config)
	if asking.Wait(); err != nil {
		return err
	}
	if len(lost.Heavy) > 0 {
		all = append(all, fmt.Sprintf("a reboot would lose state: %s (to allow that, list the names in %s)",
			strings.Join(lost.Heavy, ", "), filepath.Join(h.config, probe.Excuses)))
	}
	return joined(all)
}

// joined makes one error of reasons, nil of none.
func joined(reasons []string) error {
	if len(reasons) == 0 {
		return nil
	}
	return errors.New(strings.Join(reasons, "; "))
}
