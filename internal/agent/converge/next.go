package converge

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// soon is when to look again at something that changes by itself.
const soon = 200 * time.Millisecond

// Next returns the one next action. desired is the order offered last, its
// signature verified; nil means none beyond what the journal has accepted. now
// is CLOCK_BOOTTIME. Next is total: it returns Wait when there is nothing to do.
func Next(desired *wire.Desired, j Journal, o Observed, now time.Duration) Action {
	return j.Next(desired, &o, now)
}

// Next is the function Next without copies of j and o, which are large. It changes neither.
func (j *Journal) Next(desired *wire.Desired, o *Observed, now time.Duration) Action {
	t := turn{desired: desired, j: j, o: o, now: now}
	t.order, t.target = j.target()
	switch {
	case o.Runner:
		return t.runLocalOrder()
	case j.LocalOrder != nil:
		return t.besideLocalOrder()
	}
	for _, step := range []func() bool{
		t.unknown, t.boot, t.incoming, t.unfinishedLoad, t.unfinishedOrder, t.vanished, t.transitionOver, t.proven, t.watched, t.entered,
	} {
		if step() {
			return t.out
		}
	}
	t.act()
	t.allow()
	t.sayLevel()
	return t.out
}

// turn is one question to Next. Its steps say whether they have found what to
// do, and leave it in out.
type turn struct {
	desired *wire.Desired
	j       *Journal
	o       *Observed
	now     time.Duration
	order   Order
	target  bundle.Digest
	level   level
	module  string // the name to load the target under
	out     Action
}

// unknown holds everything when the host could not be read.
func (t *turn) unknown() bool {
	switch {
	case t.o.Problem != "":
		return t.wait(wire.PhaseWaiting, soon*25, "cannot read the host's state: %s", t.o.Problem)
	case t.o.Boot == "":
		return t.wait(wire.PhaseWaiting, soon*25, "cannot read the host's state: no boot ID")
	}
	return false
}

// incoming accepts or refuses the offered order.
func (t *turn) incoming() bool {
	if t.desired == nil {
		return false
	}
	d := t.desired
	if reason := refuseDesired(t.j, d); reason != "" {
		return t.do(Action{Kind: Refuse, Reason: reason, Refusal: refusal("desired", d.Live, d.Generation, reason)})
	}
	if !news(t.j, d) {
		return false
	}
	r := t.record(RecordDesired)
	r.Desired = d
	return t.note(r, "order accepted")
}

// unfinishedLoad finds out what became of a load whose outcome is not
// journalled: by looking at the kernel, never by loading again.
func (t *turn) unfinishedLoad() bool {
	open := t.j.Open
	if open == nil {
		return false
	}
	kind := RecordFailed
	if t.patch(open.Module) != nil {
		kind = RecordLoaded
	}
	r := t.record(kind)
	r.Order, r.Digest, r.Module = open.Order, open.Digest, open.Module
	if kind == RecordFailed {
		r.Retry, r.Reason = true, "the agent was interrupted before the kernel loaded the live patch"
	}
	return t.note(r, "recovered the result of an interrupted load from the kernel")
}

// vanished notes live patches of ours that are off for good.
func (t *turn) vanished() bool {
	for _, patch := range t.j.Loaded {
		loaded := slices.Contains(t.o.Modules, patch.Module)
		if t.patch(patch.Module) != nil || loaded && (patch.Detached || !patch.Removing) {
			continue
		}
		r := t.record(RecordRemoved)
		r.Order, r.Digest, r.Module, r.Stays = patch.Order, patch.Digest, patch.Module, loaded
		if !patch.Removing {
			r.Reason = "live patch " + patch.Module + " was removed outside afloat"
		}
		return t.note(r, "live patch removed")
	}
	return false
}

// transitionOver notes that one of ours is applied.
func (t *turn) transitionOver() bool {
	for _, patch := range t.j.Loaded {
		p := t.patch(patch.Module)
		if patch.Applied != 0 || patch.Removing || p == nil || p.Transition || !p.Enabled {
			continue
		}
		r := t.record(RecordApplied)
		r.Order, r.Digest, r.Module = patch.Order, patch.Digest, patch.Module
		r.MS = max(1, (t.now - patch.Started).Milliseconds())
		return t.note(r, "live patch applied")
	}
	return false
}

// proven notes that the current live patch has been up for long enough
// without a counted crash in this boot.
func (t *turn) proven() bool {
	patch := t.current()
	if t.o.Blind != "" || patch == nil || patch.Applied == 0 || patch.Proven || t.untilProven(*patch) > 0 || t.crashed(patch.Digest) || t.onTrial(patch.Digest) || t.awaitsChecks(patch) {
		return false
	}
	r := t.record(RecordProven)
	r.Order, r.Digest, r.Module = patch.Order, patch.Digest, patch.Module
	return t.note(r, "live patch is stable")
}

// onTrial says that the probes have yet to pass with a live patch: time alone proves none.
func (t *turn) onTrial(d bundle.Digest) bool {
	tried := t.o.Trials
	return tried != nil && tried.Of == d && tried.Before && (!tried.After || tried.Broken != "")
}

func (t *turn) untilProven(patch LoadedPatch) time.Duration {
	return patch.Applied + t.o.Limits.Proven - t.now
}

func (t *turn) crashed(d bundle.Digest) bool {
	return slices.ContainsFunc(t.j.Crashes, func(e Evidence) bool {
		return e.Crash.Boot == t.o.Boot && e.Crash.Live == d && e.Crash.Kind != wire.CrashWarning
	})
}

// act does what the order asks for: first the ordered action, then the live patch, then
// the way back into rotation. Whether the owner lets that happen is asked later: see allow.
func (t *turn) act() bool {
	for _, step := range []func() bool{t.updating, t.goBack, t.vendorPatch, t.ordered, t.standOut, t.clean} {
		if step() {
			return true
		}
	}
	if t.order == (Order{}) {
		return t.rest(wire.PhaseIdle, 0, "no rollout has targeted this host yet")
	}
	t.live()
	t.back()
	return true
}

// live is the way to the live patch that the order names.
func (t *turn) live() bool {
	order, target := t.order, t.target
	t.keepLevel()
	done := t.toTarget()
	t.order, t.target = order, target
	return done
}

func (t *turn) toTarget() bool {
	switch {
	case t.target == "":
		return t.remove()
	case t.ended() && t.j.Ending.Phase == wire.PhaseFailed:
		return t.failed(t.j.Ending.Symptom, t.j.Ending.Reason)
	}
	patch := t.current()
	switch {
	case patch != nil && patch.Digest == t.target:
		return t.keep(*patch)
	case patch != nil && patch.Applied == 0: // no longer wanted: reverse its transition now
		return t.takeOff(*patch)
	}
	return t.load()
}

// allow holds back an action that the host's owner does not let happen.
func (t *turn) allow() {
	would := t.out.Phase
	if t.out.Kind == Prepare || t.out.Kind == Perform {
		would = wire.Phase(t.out.Does.Kind().Label)
	}
	switch {
	case !t.out.Acts():
	case t.o.Stopped && (!t.o.ByHand || t.out.Kind != Disable && t.out.Kind != Unload):
		t.wait(wire.PhaseWaiting, 0, "the host's stop file blocks the next step (%s)", would)
	case t.restores():
	case !t.o.ByHand && Mode(t.j.Desired, t.o.Ceiling) != fleet.ModeAct:
		t.wait(wire.PhaseWaiting, 0, "the host is in observe mode, which blocks the next step (%s)", would)
	}
}

// serverFirst is how long the server has to take off a live patch in which the kernel had a fault: it can
// have the one before take its place in one step. It does not where one host alone has said so.
const serverFirst = 10 * time.Second

// keep is the steady state: the host runs what it should.
func (t *turn) keep(patch LoadedPatch) bool {
	p := t.patch(patch.Module)
	switch {
	case p == nil || !p.Enabled:
		return t.wait(wire.PhaseFailed, soon, "live patch %s was disabled outside afloat", patch.Module)
	case p.Transition && patch.Applied == 0:
		return t.watch(patch)
	case t.misplaced() != "":
		return t.giveUp(patch, t.misplaced()+"; the agent reverted the live patch")
	case patch.Fault != "" && !patch.Proven && t.now >= patch.Faulted+serverFirst:
		return t.giveUp(patch, "the agent reverted the live patch after a kernel fault in its code: "+patch.Fault)
	case t.alone(patch):
		return t.giveUp(patch, fmt.Sprintf("the agent reverted the new live patch because the server was unreachable for %s (--alone-for)", humanize.Rounded(t.o.Limits.Alone)))
	case t.trial(patch), t.checkLivePatch(patch):
		return true
	case !t.ended():
		r := t.record(RecordReached)
		r.Order, r.Digest, r.Phase = t.order, patch.Digest, wire.PhaseApplied
		return t.note(r, "the requested live patch is already applied")
	}
	t.rest(wire.PhaseApplied, 0, t.standing(patch))
	a := &t.out
	if !patch.Proven && t.o.Blind == "" && !t.crashed(patch.Digest) {
		a.After = t.untilProven(patch)
		if tried := t.o.Trials; tried != nil && tried.After {
			a.After = max(soon, min(a.After, tried.Again-t.now))
		}
	}
	if patch.Fault != "" && !patch.Proven {
		a.After = max(soon, patch.Faulted+serverFirst-t.now)
	}
	if ms := t.j.Ending.UnpatchedMS; ms > 0 {
		a.Reason += fmt.Sprintf("; the host was unpatched for %s because the previous patch could not be replaced atomically",
			humanize.Rounded(time.Duration(ms)*time.Millisecond))
	}
	return true
}

// alone says that nobody could take the live patch off for too long, should it do harm. What
// the owner loaded needs no server.
func (t *turn) alone(patch LoadedPatch) bool {
	limit := t.o.Limits.Alone
	return limit > 0 && patch.Order.Local == 0 && !patch.Proven && !t.j.wasProven(patch.Digest) && t.now-max(t.o.Heard, patch.Applied) > limit
}

// trial has the host's probes run once a new live patch is applied. What worked before and
// does not any more takes it off, without asking anybody.
func (t *turn) trial(patch LoadedPatch) bool {
	switch tried := t.o.Trials; {
	case tried == nil || tried.Of != patch.Digest || !tried.Before || patch.Proven:
		return false // nothing to compare with: it was loaded by an agent that has ended since
	case tried.Broken != "":
		return t.giveUpUnhealthy(patch, verdict.HostCheck, tried.Broken)
	case tried.After && t.now < tried.Again:
		return false
	case tried.After: // the host stands where it stood
		return t.do(Action{Kind: Trial, Digest: patch.Digest, After: soon * 5, Reason: "repeating health checks"})
	}
	return t.do(Action{Kind: Trial, Phase: wire.PhaseApplying, Digest: patch.Digest, After: soon * 5, Reason: "running health checks"})
}

// standing says how much an applied live patch has shown.
func (t *turn) standing(patch LoadedPatch) string {
	if patch.Proven {
		return "patch is active and stable"
	}
	again, but := t.j.wasProven(patch.Digest), "patch is active but not confirmed stable: "
	if again {
		but = "patch is active and was stable on this host before, but "
	}
	switch {
	case t.o.Blind != "":
		return but + "crash detection is unavailable: " + t.o.Blind
	case t.crashed(patch.Digest):
		return but + "the kernel had a fault in this boot"
	case again:
		return "patch is active again and was stable on this host before"
	}
	return "patch is active; watching for crashes for the first " + humanize.Duration(t.o.Limits.Proven)
}

// watch waits for a transition to our live patch, and reverses it when it takes too long.
func (t *turn) watch(patch LoadedPatch) bool {
	left := patch.Started + t.o.Limits.Stall - t.now
	if left > 0 {
		return t.do(Action{Kind: Watch, Phase: wire.PhaseApplying, Module: patch.Module, Digest: patch.Digest, After: left,
			Reason: "the kernel is switching tasks to the live patch"})
	}
	return t.giveUp(patch, fmt.Sprintf("the agent reverted the live patch because its transition did not finish within %s; blocked by %s",
		humanize.Duration(t.o.Limits.Stall), names(t.o.Tasks)))
}

// misplaced says why the target must not stay on, though it could be loaded: a module came later.
func (t *turn) misplaced() string {
	m := t.o.Bundles[t.target].Manifest
	if m == nil {
		return ""
	}
	return otherModule(m, t.o)
}

// giveUp disables a live patch, and ends its order as failed.
func (t *turn) giveUp(patch LoadedPatch, reason string) bool {
	load := Action{Kind: Load, Module: patch.Module, Digest: patch.Digest}
	a, _ := load.Undo()
	r := t.record(RecordStalled)
	r.Order, r.Digest, r.Module, r.Reason = patch.Order, patch.Digest, patch.Module, reason
	a.Record, a.Reason = r, r.Reason
	return t.do(a)
}

// NeedTasks says whether Next will want to know what holds up a transition.
func NeedTasks(j Journal, o Observed, now time.Duration) bool {
	t := turn{j: &j, o: &o, now: now}
	return slices.ContainsFunc(j.Loaded, func(patch LoadedPatch) bool {
		p := t.patch(patch.Module)
		return p != nil && p.Transition && now-patch.Started >= o.Limits.Stall
	})
}

func names(tasks []Task) string {
	if len(tasks) == 0 {
		return "an unknown task"
	}
	out := make([]string, 0, len(tasks))
	for _, task := range tasks[:min(len(tasks), 8)] {
		out = append(out, fmt.Sprintf("%s (pid %d)", task.Comm, task.PID))
	}
	if more := len(tasks) - len(out); more > 0 {
		out = append(out, fmt.Sprintf("%d more", more))
	}
	return strings.Join(out, ", ")
}

// current is the newest live patch of ours that is not on its way out.
func (t *turn) current() *LoadedPatch {
	for i := len(t.j.Loaded) - 1; i >= 0; i-- {
		if patch := &t.j.Loaded[i]; !patch.Removing {
			return patch
		}
	}
	return nil
}

// ended says whether the present order has come to its end.
func (t *turn) ended() bool { return t.j.Ending != nil && t.j.Ending.Order == t.order }

func (t *turn) patch(name string) *Patch {
	i := slices.IndexFunc(t.o.Patches, func(p Patch) bool { return p.Name == name })
	if i < 0 {
		return nil
	}
	return &t.o.Patches[i]
}

func (t *turn) record(kind RecordKind) Record {
	return Record{Kind: kind, Boot: t.o.Boot, Uptime: t.now}
}

// do ends the turn with an action.
func (t *turn) do(a Action) bool {
	t.out = a
	return true
}

func (t *turn) note(r Record, reason string) bool {
	return t.do(Action{Kind: Note, Record: r, Reason: reason, Digest: r.Digest, Module: r.Module})
}

func (t *turn) wait(phase wire.Phase, after time.Duration, format string, args ...any) bool {
	return t.rest(phase, after, fmt.Sprintf(format, args...))
}

// rest is wait with a reason that needs no formatting.
func (t *turn) rest(phase wire.Phase, after time.Duration, reason string) bool {
	return t.do(Action{Kind: Wait, Phase: phase, After: after, Reason: reason})
}
