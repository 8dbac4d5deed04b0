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
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/host/compare"
	"github.com/afloat-project/afloat/internal/host/configtest"
	"github.com/afloat-project/afloat/internal/host/probe"
	"github.com/afloat-project/afloat/internal/model/restart"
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
	// verifyWithin is how long after its boot a new kernel may take to prove itself.
	verifyWithin = 10 * time.Minute
	// probeAgain is when a host that is not fit for use is looked at again.
	probeAgain = time.Minute
	// reconnects is how long an agent that has just started may take to reach the server, even if
	// the time for the checks is already over.
	reconnects    = time.Minute
	unreachable   = "the server is unreachable"
	stillStarting = "systemd is still starting "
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

// probe looks whether the host is fit for use after it was disrupted. What is not may
// still come; after some time it counts as failed.
func (h *Executor) probe(ctx context.Context) {
	now, err := h.machine.Uptime()
	if err != nil {
		return
	}
	if h.hands.probing == 0 {
		h.hands.probing = now
	}
	since := h.hands.probing
	began, acted := h.disrupted()
	// Also an agent that is started again and again comes to an end. A local run may be resumed days later.
	if acted && !h.runner {
		since = began
	}
	h.hands.damage = damage{}
	final, unmet := h.verify(ctx)
	wrong := []string{said(unmet)}
	if unmet == nil {
		wrong = h.unfit(ctx, acted)
	}
	if len(wrong) == 0 {
		wrong = h.failingAfterAction(ctx, now-h.hands.probing)
	}
	lacking := strings.Join(wrong, "; ")
	if ctx.Err() != nil {
		return
	}
	if later, err := h.machine.Uptime(); err == nil { // the checks may have taken a minute each
		now = later
	}
	p, update, within := converge.Probes{Known: true}, h.Journal.State.Update, h.hands.within
	if update.Active() && lacking != unreachable && !strings.HasPrefix(lacking, stillStarting) {
		within = update.VerifyWithin(within)
	}
	switch {
	case lacking == "":
		if err := h.judgeWay(); err != nil {
			h.log.Warn("cannot record the result of the reboot", "err", err)
		}
	case final, h.hands.damage.settled(now-h.hands.probing, h.hands.within):
		p.Failed = lacking
	case now-since < within, lacking == unreachable && now-h.hands.probing < min(h.hands.within, reconnects):
		p = converge.Probes{Lacking: lacking}
	default:
		p.Failed = fmt.Sprintf("%s (still failing after %s)", lacking, humanize.Rounded(now-since))
	}
	p.Excused = p.Failed != "" && (lacking == unreachable || h.unhealthyBefore())
	if p.Failed != "" && update.Active() {
		h.hands.seen.update.Fault = h.probeFault(ctx)
	}
	h.hands.seen.probes, h.hands.probed = p, now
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

// disrupted says since when the host, up again by order, has had to be fit for use.
func (h *Executor) disrupted() (since time.Duration, acted bool) {
	j := h.Journal.State
	if u := j.Update; u.Active() || u != nil && u.Nonce == j.Desired.Nonce {
		return u.Since, true
	}
	last := j.OrderedAction
	if last == nil || !last.Done || last.Nonce != j.Desired.Nonce {
		return 0, false
	}
	if last.Boot == j.Boot { // it ended no boot
		since = last.Began
	}
	return since, true
}

// unfit is what is wrong with the host, the first kind of it. Its owner's checks come last:
// they may take long, and need the rest.
func (h *Executor) unfit(ctx context.Context, acted bool) []string {
	if err := h.hands.Rotation.Serve(ctx); err != nil {
		return []string{err.Error()}
	}
	if h.daemon != nil && !h.daemon.Reached() {
		return []string{unreachable}
	}
	if h.hands.checks == nil {
		return nil
	}
	// A host that an action has broken stays out of rotation also after the order is called off.
	if j := &h.Journal.State; acted || j.StillDown() {
		since, _ := h.disrupted()
		s := scope{restarted: h.hands.updating.round.Renewed, crashesSince: h.wallTime(since)}
		if !acted {
			s.crashesSince = time.Now().Add(-2 * probeAgain)
		}
		// The built-in probes test the kernel. If an update kept it running, they can wait until the host is back in rotation.
		probes, update := !j.Update.InPlace() || probe.HasProbes(h.config), j.Update.Active() || j.Desired.Action == wire.ActionPackages || !acted
		if h.hands.damage = h.worse(ctx, j, s, probes, update); len(h.hands.damage.wrong) > 0 {
			return h.hands.damage.wrong
		}
	}
	return h.hands.checks.Checks(ctx, h.config)
}

// worse is what the ordered action has done to the host. After an update, failed jobs do not count.
func (h *Executor) worse(ctx context.Context, j *converge.Journal, s scope, probes, update bool) (d damage) {
	starting, err := h.hands.checks.Starting(ctx)
	switch {
	case err != nil:
		return damage{wrong: failure(err)}
	case starting != "":
		return damage{wrong: []string{stillStarting + starting}}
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
	case update && h.hands.Packages != nil:
		now.Failed = h.hands.Packages.WithoutTasks(ctx, now.Failed)
	}
	expected := before.WithoutRetiredMounts()
	d.wrong, d.lasting = append(now.Since(expected), d.wrong...), d.lasting || now.Lost(expected)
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
