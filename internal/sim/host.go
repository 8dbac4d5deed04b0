package sim

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/base/splitmix"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// host is one virtual host: the agent's brain over a pretended kernel.
type host struct {
	id      fleet.HostID
	i       int32 // its index
	service int32 // in world.services
	lastRun int32 // the last scheduled run that admitted it, counted from 1
	chance  splitmix.Stream
	group   *Group
	status  *inventory.HostStatus // at the server
	labels  fleet.Labels
	kernel  *kernel.ID // that runs
	boots   int
	name    string // of boot number named
	named   int
	since   time.Duration // when it booted
	wakeAt  time.Duration // see wake; 0 for none
	offered *wire.Desired
	permit  *converge.Permit
	patches []patch
	modules []string
	have    []bundle.Digest
	seq     uint64
	last    outcome
	told    told
	down    bool
	gone    bool          // for ever
	mute    bool          // its messages do not arrive
	away    bool          // has not joined yet
	quiet   bool          // sends nothing of its own
	given   bool          // the server takes its heartbeats as given
	idle    bool          // as accounted
	words   bool          // the last boot ended in a crash that left a sign
	heard   uint64        // the newest report that the server has
	skew    time.Duration // of its wall clock
	loads   []converge.Key
	// standard is the kernel that boots by default.
	standard string
	blind    string        // why it cannot see crash evidence
	harmed   bundle.Digest // what made this boot print an oops, "" for nothing
	m        *machine
	checked  *converge.Checked // nil until a policy's checks have run in this boot
	monitor  *wire.Monitor     // nil unless the server asks for the host's health
	pkgs     *hostPackages     // nil if the run has no packages
	vendor   *hostVendor       // nil until it is told to change a vendor's level
	parts    *hostParts        // nil without Agents.ModelParts
	lone     *loneState        // nil for a host with a server
	history  *hostHistory      // see historyIn
	// rebootedFor and restartedFor count the releases of the archive, with release 0, whose code the host runs.
	rebootedFor, restartedFor int32
	j                         converge.Journal // last, so that the other fields share few cache lines
}

// outcome is the part of the agent's last action that describes the host.
type outcome struct {
	Kind   converge.Kind
	Phase  wire.Phase
	Reason string
	Code   reason.Code
}

// told is what the last report said, so that only news is sent.
type told struct {
	phase      wire.Phase
	generation uint64
	boots      int
	crashes    int
	live       bundle.Digest
	mode       fleet.Mode
	nonce      string
	out        bool
	blind      bool
	updates    string
	refreshed  int64
	releases   int32
	level      string
	health     wire.Health
}

// patch is a live patch in the pretended kernel.
type patch struct {
	converge.Patch
	digest bundle.Digest
	until  time.Duration // when its transition ends
	stall  bool
}

func (h *host) bootID() string {
	if h.named != h.boots || h.name == "" {
		h.name, h.named = string(h.id)+"/"+strconv.Itoa(h.boots), h.boots
	}
	return h.name
}

// clock is the host's CLOCK_BOOTTIME.
func (h *host) clock(now time.Duration) time.Duration { return now - h.since + time.Second }

// wall is the host's wall clock, which may be wrong.
func (h *host) wall(s *shard, now time.Duration) time.Time { return s.at(now).Add(h.skew) }

// settle is what the kernel does by itself: a transition ends, and a live
// patch that replaced the others is alone.
func (h *host) settle(now time.Duration) {
	top := -1
	for i := range h.patches {
		p := &h.patches[i]
		p.Transition = p.stall || now < p.until
		if p.Enabled && !p.Transition {
			top = i
		}
	}
	kept := h.patches[:0]
	for i, p := range h.patches {
		if i >= top && (p.Enabled || p.Transition) {
			kept = append(kept, p)
		}
	}
	h.patches = kept
}

// observe returns what the host shows. The result is valid until the shard's next call.
func (h *host) observe(s *shard, now time.Duration) *converge.Observed {
	h.settle(now)
	o, patches := &s.observed, s.observed.Patches[:0]
	*o = converge.Observed{} // a literal with values would be built elsewhere and copied
	o.Boot, o.Kernel, o.Modules, o.Ceiling = h.bootID(), *h.kernel, h.modules, h.group.ceiling()
	o.Permit, o.Limits, o.Blind, o.Patches = h.permit, converge.DefaultLimits(), h.blind, patches
	if h.lone != nil {
		o.Runner, o.Limits.Proven = true, h.lone.watch
	}
	for _, p := range h.patches {
		o.Patches = append(o.Patches, p.Patch)
	}
	if h.group.Foreign != "" {
		o.Patches = append(o.Patches, converge.Patch{Name: h.group.Foreign, Enabled: true})
	}
	if h.words || s.w.o.everyBootIsACrash {
		o.Before.Crashed = &wire.Crash{Text: "simulated panic"}
	}
	if h.vendor != nil {
		o.Trials = &h.vendor.trials
	}
	h.observeMachine(s, o, now)
	if h.checked != nil {
		o.Checked = *h.checked
	}
	if want := h.target(); slices.Contains(h.have, want) {
		o.Bundles = s.w.bundles[want]
	}
	return o
}

// target returns the live patch of the newest order. Virtual hosts take no local decisions.
func (h *host) target() bundle.Digest {
	if d := h.offered; d != nil && d.Generation > h.j.Desired.Generation {
		return d.Live
	}
	return h.j.Desired.Live
}

// maxSteps bounds what one host does at one moment; more is a loop.
const maxSteps = 200

// busy reports whether the agent is carrying out an action, and reads no orders.
func (h *host) busy() bool { return h.m != nil && h.m.acting != nil }

// receive offers the agent an order. The caller must call run next, which consumes it unless the agent is busy.
func (h *host) receive(s *shard, d *wire.Desired) {
	if h.offered = &s.order; h.busy() {
		h.offered = new(wire.Desired)
	}
	*h.offered = *d
	if h.released() {
		h.offered.Watch, h.offered.Confirm, h.offered.Guarded, h.offered.Repairs = 0, false, false, false
	}
}

// run lets the agent act until it waits, and says when to ask it again.
func (h *host) run(s *shard, now time.Duration) {
	if betweenRuns := h.lone != nil && !h.lone.running; betweenRuns || h.busy() {
		return
	}
	for range maxSteps {
		a := h.j.Next(h.offered, h.observe(s, now), h.clock(now))
		h.lone.note(&a)
		if a.Phase != "" {
			h.last = outcome{a.Kind, a.Phase, a.Reason, a.Code}
		}
		if a.Kind == converge.Refuse {
			h.offered = nil
			continue
		}
		if a.Record.Kind != "" {
			a.Record.Time = h.wall(s, now)
			h.write(s, &a.Record)
		}
		if h.effect(s, &a, now) {
			continue
		}
		if h.watch(s, now) {
			h.told = told{}
			continue
		}
		if a.After > 0 && (a.Kind == converge.Wait || a.Kind == converge.Watch) {
			h.wake(s, now+a.After)
		}
		h.offered = nil // the journal has what was new in it
		h.settleParts(s, now)
		h.account(s)
		h.tell(s, now)
		return
	}
	s.fail("host %s: the agent does not come to rest at %s: %+v", h.id, now, h.last)
}

// wake schedules a run of the agent, unless one is pending for the same time.
func (h *host) wake(s *shard, at time.Duration) {
	if at != h.wakeAt {
		h.wakeAt = at
		s.schedule(at, h, evWake)
	}
}

// enrol is the first start of the host's agent, which reports at once.
func (h *host) enrol(s *shard) {
	h.since = s.w.now - time.Hour
	h.skew = s.skew(h)
	h.boots++
	d := s.w.state.Desired(h.id)
	d.Epoch, d.Mode = s.w.epoch, fleet.ModeAct
	h.receive(s, &d)
	h.quiet = true
	h.run(s, s.w.now)
	h.quiet = false
	h.seq++
	s.arrive(h, h.report(s, s.w.now), s.w.now)
}

func (h *host) write(s *shard, r *converge.Record) {
	if err := h.j.Add(r); err != nil {
		s.fail("host %s: %v", h.id, err)
	}
}

// effect does what the action asks of the world. It says whether to go on at once.
func (h *host) effect(s *shard, a *converge.Action, now time.Duration) bool {
	switch a.Kind {
	case converge.Fetch:
		h.have = append(h.have, a.Digest)
	case converge.Load:
		h.load(s, a, now)
	case converge.Disable:
		for i := range h.patches {
			if p := &h.patches[i]; p.Name == a.Module {
				p.Enabled, p.stall, p.until = false, false, now+time.Second
			}
		}
	case converge.Unload:
		h.modules = slices.DeleteFunc(h.modules, func(m string) bool { return m == a.Module })
	case converge.Watch:
		at := now + a.After
		for _, p := range h.patches {
			if p.until > now {
				at = min(at, p.until)
			}
		}
		h.wake(s, at)
		return false
	case converge.Prepare, converge.Leave, converge.Perform, converge.Probe, converge.Commit, converge.Enter:
		return h.ordered(s, *a, now)
	case converge.Check:
		h.runCheck(s, a.Check, now)
	case converge.Trial:
		h.try(*a, now)
	case converge.Note:
		if a.Record.Kind == converge.RecordApplied {
			s.patched(h, a.Record.Digest, now)
		}
	default:
		return false
	}
	return true
}

func (h *host) load(s *shard, a *converge.Action, now time.Duration) {
	key := converge.Key{Boot: h.bootID(), Order: a.Record.Order}
	if slices.Contains(h.loads, key) {
		s.fail("host %s: loaded twice in boot %s for %+v", h.id, key.Boot, key.Order)
	}
	h.loads = append(h.loads, key)
	takes := time.Second + time.Duration(s.random(h)*float64(time.Second))
	h.modules = append(slices.Clone(h.modules), a.Module)
	h.patches = append(h.patches, patch{Patch: converge.Patch{Name: a.Module, Enabled: true, Transition: true},
		digest: a.Digest, until: now + takes, stall: s.random(h) < s.chance("apply-fails", h)})
	h.write(s, &converge.Record{Kind: converge.RecordLoaded, Boot: h.bootID(), Order: a.Record.Order, Digest: a.Digest, Module: a.Module, Uptime: h.clock(now)})
}

// tell sends a report if there is news.
func (h *host) tell(s *shard, now time.Duration) {
	live := bundle.Digest("")
	for _, p := range h.patches {
		if p.Enabled && !p.Transition {
			live = p.digest
		}
	}
	updates := h.updates(s, now)
	news := told{h.last.Phase, h.j.Desired.Generation, h.boots, len(h.j.Crashes), live, converge.Mode(h.j.Desired, fleet.ModeAct),
		h.j.LastExecuted, h.out(now), h.blind != "", updates.Digest, updates.Refreshed, s.w.archive.published(), h.vendorLevel(), h.health(s, now)}
	if news == h.told || h.quiet || h.down {
		return
	}
	h.told = news
	h.seq++
	s.send(h, h.report(s, now), now)
}

// report returns the host's report, in memory from world.reports.
func (h *host) report(s *shard, now time.Duration) *wire.Report {
	r := s.w.reports.Get().(*wire.Report)
	*r = wire.Report{} // see observe
	r.Version, r.Host, r.Name, r.Seq, r.Labels, r.Abilities = wire.Version, h.id, string(h.id), h.seq, h.labels, h.group.able
	r.Kernel, r.Boot, r.UptimeS, r.Out, r.Shield, r.Blind = *h.kernel, h.bootID(), h.clock(now).Seconds(), h.out(now), h.shield(s), h.blind
	r.Epoch, r.Generation, r.Nonce, r.Mode = h.j.Epoch, h.j.Desired.Generation, h.j.LastExecuted, converge.Mode(h.j.Desired, h.group.ceiling())
	r.Phase, r.Reason, r.Crashes = cmp.Or(h.last.Phase, wire.PhaseIdle), h.last.Reason, h.j.Recent(h.wall(s, now).Add(-7*24*time.Hour))
	h.describe(s, r, now)
	h.describeServices(s, r, now)
	h.describeServing(s, r)
	r.Health = h.health(s, now)
	if r.PolicyChecks = h.checkSupport(); h.pkgs != nil || h.checked != nil {
		r.Protocol, r.Kinds = wire.Protocol, s.w.actions // Kinds tells a full report from one with few fields
		if r.PolicyChecks == "" {
			r.Kinds = r.Abilities
		}
		r.GuardsReverts = !h.released()
		o := h.observe(s, now)
		r.UpdateResult, r.Code = h.j.Outcome(o, converge.Action{Phase: h.last.Phase, Reason: h.last.Reason, Code: h.last.Code})
		r.Troubles, r.Hints = h.j.Troubles(o), o.Update.Hints
	}
	if h.released() {
		asReleased(r)
	}
	if r.Down = (wire.Down{}); h.j.OrderedAction != nil && h.j.OrderedAction.Failed != "" {
		r.Down = h.j.Down(h.observe(s, now), converge.Action{Phase: h.last.Phase})
	}
	r.Vendor = h.vendorReport(s.w.archive)
	if h.parts != nil {
		r.Vendor = s.w.parts.offeredLevel(h)
	}
	for _, p := range h.patches {
		r.Live = append(r.Live, wire.LivePatch{Name: p.Name, Enabled: p.Enabled, Transition: p.Transition, Bundle: p.digest, Proven: h.parts != nil && p.digest == h.parts.proven})
	}
	if h.group.Foreign != "" {
		r.Live = append(r.Live, wire.LivePatch{Name: h.group.Foreign, Enabled: true})
	}
	h.addHistory(s, r, now)
	return r
}

// oops is crash evidence that does not take the host down.
func (h *host) oops(s *shard, e event) {
	if h.blind != "" {
		return // nobody sees it
	}
	c := wire.Crash{ID: fmt.Sprintf("oops-%s-%d", h.bootID(), e.at), Kind: wire.CrashOops, Boot: h.bootID(), Live: e.digest, Off: h.j.OffBefore(e.digest), Signature: "simulated"}
	h.write(s, &converge.Record{Kind: converge.RecordCrash, Boot: h.bootID(), Time: h.wall(s, e.at), Crash: &c})
	h.run(s, e.at)
}

// runs says whether the host runs the bundle.
func (h *host) runs(d bundle.Digest) bool {
	for _, p := range h.patches {
		if p.digest == d && p.Enabled {
			return !h.down && !h.gone
		}
	}
	return false
}

// crash ends the boot in a panic.
func (h *host) crash(s *shard, now time.Duration) {
	if up := !h.down && !h.gone; up {
		h.die(s, now, 0)
		h.words = !s.hit("no-sign", h)
	}
}

// reboot is its owner's. Every second host has an agent that cannot tell it from
// a power cut.
func (h *host) reboot(s *shard, now time.Duration) {
	if h.down || h.gone || h.away || h.busy() {
		return
	}
	if h.tellsShutdown() {
		h.leaves(s, wire.GoingReboot, now)
	}
	h.die(s, now, 0)
}

// retire is the host's end, by its owner's hand.
func (h *host) retire(s *shard, now time.Duration) {
	if h.away {
		return
	}
	if !h.down && !h.gone {
		if h.tellsShutdown() {
			h.leaves(s, wire.GoingOff, now)
		}
		h.die(s, now, 0)
	}
	h.gone = true
}

// tellsShutdown reports whether the agent notices an orderly shutdown. In a simulated run, every second one does.
func (h *host) tellsShutdown() bool { return h.i%2 == 0 }

// leaves is the last word of an agent that can tell a shutdown.
func (h *host) leaves(s *shard, going wire.Going, now time.Duration) {
	h.catchUp(s, now)
	h.write(s, &converge.Record{Kind: converge.RecordShutdown, Boot: h.bootID(), Time: h.wall(s, now), Uptime: h.clock(now)})
	r := h.report(s, now)
	h.seq++
	r.Seq, r.Going = h.seq, going
	if !s.hit("lost", h) {
		s.queue.push(event{at: now, kind: evReport, host: h.i, report: r})
	}
}

// die ends the boot for some time at least, and nothing says why.
func (h *host) die(s *shard, now, atLeast time.Duration) {
	if !h.down && !h.gone {
		h.catchUp(s, now)
		h.words = false
		if h.m != nil {
			h.m.sent = false
		}
		h.goDown(s, now, max(atLeast, h.about(s, h.group.takes.boot)))
	}
}

// back is the end of a boot.
func (h *host) back(s *shard, now time.Duration) {
	h.down, h.since, h.harmed, h.checked = false, now, "", nil
	h.rebootedFor, h.restartedFor = s.w.archive.published()+1, s.w.archive.published()+1
	h.boots++
	h.vendor.boot()
	if p := h.pkgs; p != nil { // a boot starts a stopped service
		p.disturbed[ServiceStopped], p.watch.Watch = span{}, p.watch.Interrupted()
	}
	if release := h.bootKernel(); release != h.kernel.Release {
		id := kernelOf(release)
		h.kernel = &id
		if h.parts != nil && h.vendor != nil { // a vendor's live patch fits one kernel
			*h.vendor = hostVendor{}
		}
	}
	if h.parts != nil {
		clear(h.parts.panicAt)
		h.parts.pendingKernel = h.findPendingKernel()
	}
	if s.w.blame().read.Target.Action != policy.Packages { // an update begins to act when it is installed
		s.reached(h, now)
	}
	h.run(s, now)
	s.ask(h, now)
}
