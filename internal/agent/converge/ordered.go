package converge

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// ordered carries out an ordered action: the host leaves rotation, and then acts once.
// It returns false if there is no such order, or when the live patch comes next.
func (t *turn) ordered() bool {
	d := t.j.Desired
	switch {
	case t.order.Local != 0: // the owner's decision says what the host is to be
		return false
	case d.Action == wire.ActionLive:
		return false
	case t.j.LastSatisfied == d.Nonce:
		return t.stillMet()
	case t.ended() && t.j.Ending.Phase == wire.PhaseFailed:
		return t.failed(t.j.Ending.Symptom, t.j.Ending.Reason)
	case slices.Contains(t.j.Nonces, d.Nonce):
		return t.underWay()
	case d.Acted && (d.Object() == "" || !d.Action.EndsBoot()): // nothing shows that it was done, but the server's word
		return false
	case t.nothingToUpdate():
		return false
	case !slices.Contains(t.o.Abilities, d.Action):
		return t.refuseOrder("cannot %s: the action is not enabled on this host", t.what())
	case t.isOrdered():
		return false
	}
	return t.begin()
}

// what is the ordered action in words.
func (t *turn) what() string {
	d := &t.j.Desired
	switch {
	case d.Action != wire.ActionPackages:
		return d.Action.Kind().Verb(d.Object())
	case d.Packages.Undo:
		return "revert the package update"
	}
	return "update packages"
}

// isOrdered says whether the host is what is ordered, without doing anything.
func (t *turn) isOrdered() bool {
	switch d := &t.j.Desired; d.Action.Kind().Effect {
	case wire.NewBoot:
		return t.o.Kernel.Named(d.Object())
	case wire.NewMachine:
		return t.o.Image == d.Object()
	}
	return false
}

// begin takes the host out of rotation and then carries the action out.
func (t *turn) begin() bool {
	d := t.j.Desired
	phase := wire.PhaseWaiting
	if t.tooManyActions() {
		return true
	}
	if t.disrupts() {
		if t.j.Turning == TurningNot && (t.lacksPermit(phase) || t.unready(phase) || t.unchecked(phase)) {
			return true
		}
		if t.leave() {
			return true
		}
		phase = wire.PhaseDraining
	}
	if t.lacksPermit(phase) || t.unready(phase) || t.unchecked(phase) {
		return true
	}
	r := t.record(RecordBegun)
	r.Order, r.Nonce, r.Action, r.Object = t.order, d.Nonce, d.Action, d.EncodedObject()
	r.From, r.Run, r.Beyond = new(t.o.Kernel), t.o.Ready.Run, t.until(t.j.StartTimes.Acts, t.o.Limits.Actions) != 0
	r.Checked = d.Guarded && t.passedBefore()
	if d.Rollout != "" {
		r.Permit = t.o.Permit
	}
	if d.Action == wire.ActionPackages {
		return t.beginUpdate(r, d.Packages)
	}
	t.perform(r.Run)
	t.out.Record = r
	return true
}

func (t *turn) lacksPermit(phase wire.Phase) bool {
	return t.j.Desired.Rollout != "" && t.holdsPermit(phase)
}

// unready prepares the ordered action, and holds it while something is in its way. What
// was said while the host was in rotation is asked again when it is out: a drain takes
// long, and others may have objected since.
func (t *turn) unready(phase wire.Phase) bool {
	d, r := t.j.Desired, t.o.Ready
	r.Passing = r.Passing && !t.preparationStalled()
	asked, reason := r.Nonce == d.Nonce, "preparing to "+t.what()
	switch {
	case asked && r.Not != "" && r.Passing:
		reason = fmt.Sprintf("cannot %s yet: %s", t.what(), r.Not)
	case asked && r.Not != "":
		phase, reason = wire.PhaseRefused, fmt.Sprintf("cannot %s: %s", t.what(), r.Not)
	}
	switch {
	case !asked || r.Out != t.o.Out || r.Until <= t.now:
		return t.do(Action{Kind: Prepare, Phase: phase, Does: d.Action, Object: d.Object(), Nonce: d.Nonce, Kexec: d.Kexec, Soft: d.Soft, After: soon * 5, Reason: reason,
			Update: &UpdateTask{Update: Update{Restarting: Restarting{Rules: d.Restarts}}, Order: d.Packages, Installed: t.j.Installed}})
	case r.Not == "":
		return false
	case r.Passing:
		return t.wait(phase, r.Until-t.now, "%s", reason)
	}
	return t.refuseOrder("%s", reason)
}

// goBack boots the kernel that ran before, when the one that was ordered has not proved
// itself. It is done once, whatever the server has ordered since, or has not.
func (t *turn) goBack() bool {
	last := t.j.OrderedAction
	if last == nil || last.Failed == "" || !last.Done && !last.Again || !last.Action.Boots() || last.From == nil || last.Returned ||
		t.o.Default == "" || t.o.Default == t.o.Kernel.Release || last.From.Release == t.o.Kernel.Release {
		return false
	}
	a := Action{Kind: Perform, Phase: wire.PhasePerforming, Does: wire.ActionReboot, Object: last.From.Release, Nonce: last.Nonce + "-back", Back: true,
		Reason: fmt.Sprintf("rebooting into the previous kernel %s: %s", last.From.Release, last.Failed)}
	if !last.Returning {
		a.Record = t.record(RecordReturning)
		a.Record.Nonce = last.Nonce
	}
	return t.do(a)
}

// disrupts says whether the host's work would suffer from the action.
func (t *turn) disrupts() bool {
	d := t.j.Desired
	return d.Out || d.Action.Kind().Drains(d.Object(), t.o.Hot)
}

func (t *turn) perform(run string) bool {
	d, last := t.j.Desired, t.j.OrderedAction
	return t.do(Action{Kind: Perform, Phase: wire.PhasePerforming, Does: d.Action, Object: d.Object(), Nonce: d.Nonce, Kexec: d.Kexec, Soft: d.Soft, Run: run,
		Again: last != nil && last.Nonce == d.Nonce && last.Again, Reason: "about to " + t.what()})
}

// Acted is the record of what came of a Perform that does not end the boot.
func Acted(a Action, o Observed, err error) Record {
	if a.Update != nil {
		return Stepped(a, o, Outdated{}, err)
	}
	r := Record{Kind: RecordActed, Boot: o.Boot, Nonce: a.Nonce}
	if err != nil {
		r.Reason = err.Error()
	}
	r.Soft = err == nil && a.Soft && a.Does.Boots()
	return r
}

// underWay follows up on an action that was begun.
func (t *turn) underWay() bool {
	d, last := t.j.Desired, t.j.OrderedAction
	switch {
	case last == nil || last.Nonce != d.Nonce:
		return t.wait(wire.PhaseFailed, 0, "cannot %s: the order was already carried out (nonce %s)", t.what(), d.Nonce)
	case t.returnsAfterRevert(), t.checksWayBack():
		return true
	case last.Failed != "" && last.Returned:
		return t.failed(last.Symptom, fmt.Sprintf("cannot %s: %s; the host fell back to kernel %s", t.what(), last.Failed, t.o.Kernel.Release))
	case last.Failed != "":
		return t.failed(last.Symptom, fmt.Sprintf("cannot %s: %s", t.what(), last.Failed))
	case !last.Done && last.Again && t.j.Turning == TurningOut: // without a network, the drain cannot be confirmed
		return t.perform(last.Run)
	case !last.Done: // neither the boot nor the unit's run has ended yet, or else nothing is done
		// Its owner may have put the host back since.
		return t.disrupts() && t.leave() || t.perform(last.Run)
	case t.repeatsBoot():
		return true
	}
	switch got := t.got(); {
	case d.Object() == "", t.isOrdered(), got == "":
		return false
	case last.From != nil && last.From.Release == t.o.Kernel.Release:
		return t.unmet("kernel %s failed to boot and the host fell back to %s: %s", d.Object(), t.o.Kernel.Release,
			cmp.Or(last.Words, "no crash log was found (the kernel hung, crashed or could not be loaded)"))
	default:
		return t.unmet("the host came back with %s, expected %s", got, d.Object())
	}
}

// got is what the host came back with, "" if the action is none that shows.
func (t *turn) got() string {
	switch t.j.Desired.Action.Kind().Effect {
	case wire.NewBoot:
		return "kernel " + t.o.Kernel.Release
	case wire.NewMachine:
		return fmt.Sprintf("image %q", t.o.Image)
	}
	return ""
}

// stillMet: the host was brought to what was ordered, and may have lost it
// since. A nonce is not acted on twice.
func (t *turn) stillMet() bool {
	if u := t.j.Update; u != nil && u.Nonce == t.j.Desired.Nonce && u.Step == StepFailed {
		return t.wait(wire.PhaseFailed, 0, "%s", u.Cause)
	}
	if d := t.j.Desired; d.Action.Boots() && d.Object() != "" && !t.isOrdered() {
		return t.wait(wire.PhaseFailed, 0, "the host runs kernel %s again after it was rebooted into %s", t.o.Kernel.Release, d.Object())
	}
	return false
}

// goingDown is how long a boot may take to end after an order asked for that. If it ends
// within this time, the order is taken to be the cause, also one that was replaced since.
const goingDown = 5 * time.Minute

// unfinishedAction closes an action whose outcome is not in the journal: it is asked for
// again (see underWay), as the host shows whether it was carried out, unless another order
// has replaced it and goingDown has passed.
func (t *turn) unfinishedAction() bool {
	last := t.j.OrderedAction
	if last == nil || !last.open() || t.j.Update.Active() || t.j.Desired.Nonce == last.Nonce || t.now < last.Began+goingDown {
		return false
	}
	r := t.record(RecordActed)
	r.Nonce, r.Reason = last.Nonce, "superseded by a newer order before the action ran"
	return t.note(r, "closed an action that has no recorded result")
}

// standOut keeps a host out of rotation that is ordered to be.
func (t *turn) standOut() bool {
	switch {
	case !t.staysOut():
		return false
	case len(t.o.Abilities) == 0:
		return t.refuseOrder("cannot drain the host: its agent can only load live patches")
	}
	return t.leave()
}

// leave takes the host out of rotation. It returns false once it is out. One that somebody
// else took out leaves too: its hooks may have a say, and it stays out afterwards.
func (t *turn) leave() bool {
	if t.o.Out && t.j.Turning == TurningOut {
		return false
	}
	a := Action{Kind: Leave, Phase: wire.PhaseDraining, After: soon * 5, Reason: with("draining", t.o.OutLacking)}
	if t.j.Turning == TurningOut {
		return t.do(a)
	}
	if t.o.RefusedHooks != "" && !t.j.Update.Active() { // an update that has begun must end, in or out of rotation
		return t.refuseHooks()
	}
	if t.j.Desired.Rollout != "" {
		if t.holdsPermit(wire.PhaseWaiting) {
			return true
		}
	}
	a.Record = t.record(RecordLeaving)
	a.Record.Order = t.order
	return t.do(a)
}

// refuseHooks keeps the host in rotation. A server takes a refused revert for a failed one, and does
// not order it again. So a revert waits for the repair, as it does for a veto.
func (t *turn) refuseHooks() bool {
	d := &t.j.Desired
	if reverts := d.Packages.Undo || d.Reverting; reverts && !IsLocal(d.Nonce) {
		return t.wait(wire.PhaseWaiting, soon*25, "cannot %s yet, because a hook of the drain would not run: %s", t.what(), t.o.RefusedHooks)
	}
	return t.refuseOrder("cannot begin the change, because one of its hooks would not run: %s", t.o.RefusedHooks)
}

// entered notes that the host is back in rotation, as far as that is afloat's
// to bring about.
func (t *turn) entered() bool {
	if t.j.Turning != TurningIn || t.o.Out && t.o.OutBy == "" {
		return false
	}
	return t.note(t.record(RecordEntered), "back in rotation")
}

// back brings a host that is done into use again: probes, rotation, warm-up. It does so
// only once there is nothing else to do.
func (t *turn) back() bool {
	d, steady := t.j.Desired, &t.out
	if steady.Kind != Wait || steady.Phase != wire.PhaseApplied && steady.Phase != wire.PhaseReverted && steady.Phase != wire.PhaseIdle {
		return false
	}
	open := t.order.Local == 0 && d.Action != wire.ActionLive && t.j.LastSatisfied != d.Nonce
	for _, step := range []func(open bool) bool{t.verify, t.commit, t.enter, t.warm, t.awaitsList, t.reach} {
		if step(open) {
			return true
		}
	}
	return false
}

// with adds to what is done what it waits for.
func with(what, lacking string) string { return strings.TrimSuffix(what+": "+lacking, ": ") }

func (t *turn) staysOut() bool { return t.order.Local == 0 && t.j.Desired.Out }

// acted says that the open order's action was carried out here.
func (t *turn) acted() bool {
	return t.j.OrderedAction != nil && t.j.OrderedAction.Done && t.j.OrderedAction.Nonce == t.j.Desired.Nonce
}

func (t *turn) verify(open bool) bool {
	after := open && t.acted()
	switch {
	case !after && (t.j.Turning != TurningOut || t.staysOut()):
		return false
	case !t.o.Probes.Known:
		return t.do(Action{Kind: Probe, Phase: wire.PhaseVerifying, After: soon * 5, Reason: with("running health checks", t.o.Probes.Lacking)})
	case t.o.Probes.Failed == "":
		return false
	case after:
		t.unmet("health check failed: %s", t.o.Probes.Failed)
		t.out.Record.Symptom = cmp.Or(t.o.Probes.Symptom, verdict.Symptom{Code: verdict.HostCheck})
		if t.j.blamesAction(t.o.Probes) {
			t.out.Record.Broke = wire.Line(t.o.Probes.Failed, wire.MaxSymptom)
		}
		return true
	}
	phase := wire.PhaseVerifying
	if open {
		phase = wire.PhaseFailed
	}
	t.wait(phase, time.Minute, cannotReturn+": health check failed: %s", t.o.Probes.Failed)
	t.out.Code = reason.OutOfRotation
	return true
}

func (t *turn) commit(open bool) bool {
	if !open || !t.acted() || !t.j.Desired.Action.Boots() || t.o.Default == t.o.Kernel.Release {
		return false
	}
	return t.makeDefault()
}

func (t *turn) makeDefault() bool {
	if t.o.Default == "" {
		return t.wait(wire.PhaseVerifying, soon*25, "cannot make kernel %s the default yet: %s", t.o.Kernel.Release, cmp.Or(t.o.Unable, "the boot loader's current default is unknown"))
	}
	return t.do(Action{Kind: Commit, Phase: wire.PhaseVerifying, Object: t.o.Kernel.Release, Reason: "making kernel " + t.o.Kernel.Release + " the default"})
}

func (t *turn) enter(bool) bool {
	if t.j.Turning == TurningNot || t.staysOut() {
		return false
	}
	a := Action{Kind: Enter, Phase: wire.PhaseVerifying, After: soon * 5, Reason: with("returning to rotation", t.o.OutLacking)}
	if t.j.Turning == TurningOut {
		a.Record = t.record(RecordEntering)
		a.Record.Order = t.order
	}
	return t.do(a)
}

func (t *turn) warm(bool) bool {
	left := t.j.Entered + t.o.Limits.Warm - t.now
	if t.j.Entered == 0 || left <= 0 {
		return false
	}
	return t.wait(wire.PhaseWarming, left, "warming up")
}

func (t *turn) reach(open bool) bool {
	if !open {
		return false
	}
	r := t.record(RecordReached)
	r.Order, r.Digest, r.Phase, r.Nonce = t.order, t.target, wire.PhaseApplied, t.j.Desired.Nonce
	if t.o.Ready.Nonce == r.Nonce && t.o.Ready.Update.Nothing {
		r.Plan = t.o.Ready.Update.Plan
	}
	return t.note(r, "the host reached the requested state")
}

// unmet ends an order that was carried out, and left the host not as it should be.
func (t *turn) unmet(format string, args ...any) bool {
	r := t.record(RecordUnmet)
	r.Order, r.Nonce = t.order, t.j.Desired.Nonce
	r.Reason = fmt.Sprintf(format, args...)
	return t.note(r, "the host did not reach the requested state")
}

func (t *turn) refuseOrder(format string, args ...any) bool {
	t.wait(wire.PhaseRefused, time.Minute, format, args...)
	t.out.Refusal = refusal("desired", "", t.order.Generation, t.out.Reason)
	return true
}
