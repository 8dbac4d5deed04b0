package converge

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/vendors"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// vendorOrder returns the desired vendor action, if that is what the server orders.
func (t *turn) vendorOrder() (vendors.Order, bool) {
	if t.j.Desired.Action != wire.ActionVendor || t.order.Local != 0 {
		return vendors.Order{}, false
	}
	order, err := vendors.ParseOrder(t.j.Desired.Payload)
	return order, err == nil
}

// undoesVendor exempts an undo from the rate limit. Each one needs an apply, which is limited.
func (t *turn) undoesVendor() bool {
	order, _ := t.vendorOrder()
	return order.Undo
}

// vendorPatch follows the change of a vendor's level to its end, whatever is ordered meanwhile, and
// then begins the next. A change begins like any ordered action, and has its own steps from there.
func (t *turn) vendorPatch() bool {
	c, d := t.j.Vendor, t.j.Desired
	if c != nil && !t.o.ByHand && t.followVendor(*c) {
		return true
	}
	order, ok := t.vendorOrder()
	if ok && c != nil && c.Nonce == d.Nonce {
		return t.vendorOutcome(*c)
	}
	actedOn := t.j.LastSatisfied == d.Nonce || slices.Contains(t.j.Nonces, d.Nonce) || d.Acted
	if !ok || actedOn {
		return false
	}
	at := t.j.vendorLevelAt(order)
	switch {
	case order.Undo && (at < 0 || order.Kernel != t.o.Kernel.Release):
		return t.reach(true)
	case order.Kernel != t.o.Kernel.Release:
		return t.refuseOrder("cannot %s: it is for kernel %s", t.what(), order.Kernel)
	case !order.Undo && len(t.j.Loaded) > 0:
		return t.refuseOrder("cannot %s: it would replace afloat's own live patch", t.what())
	case order.Reboots() && !slices.Contains(t.o.Abilities, wire.ActionReboot):
		return t.refuseOrder("cannot %s: that needs a reboot, and %s", t.what(), cmp.Or(t.o.Unable, "reboots are not enabled on this host"))
	case !t.ordered():
		return false
	case t.out.Record.Kind != RecordBegun:
		return true
	}
	r := t.out.Record
	r.Kind, r.Vendor = RecordVendorBegun, &VendorChange{Nonce: d.Nonce, Order: order, From: r.Run, Step: VendorApply}
	if order.Undo {
		r.Vendor.From, r.Vendor.Step = t.j.VendorLevels[at].From, VendorUndo
	} else if t.vendorBaseline(*r.Vendor) {
		return true
	}
	return t.note(r, "about to "+t.what())
}

// vendorOutcome reports how the ordered change went.
func (t *turn) vendorOutcome(c VendorChange) bool {
	switch {
	case c.Cause != "":
		return t.failed(c.Symptom, c.Cause)
	case c.Order.Undo, t.target != "": // the vendor's level is not what the host is to run
		return false
	case t.j.Turning != TurningNot, t.staysOut(): // the return to rotation reports its own progress
		return false
	case c.Step == VendorWatch:
		return t.wait(wire.PhaseApplied, c.Since+t.o.Limits.Proven-t.now, "%s level %s is active; watching for crashes", c.Order.Vendor, c.Order.Level)
	}
	return t.wait(wire.PhaseApplied, 0, "%s level %s is active and stable", c.Order.Vendor, c.Order.Level)
}

// trialKey stands in for a bundle's digest in Trials.
func (c VendorChange) trialKey() bundle.Digest { return bundle.Digest("vendor-" + c.Nonce) }

// vendorBaseline runs the health checks that a new level is compared with, and blocks it while they cannot run.
func (t *turn) vendorBaseline(c VendorChange) bool {
	switch tried := t.o.Trials; {
	case tried == nil, tried.Of == c.trialKey() && tried.Before && !tried.After:
		return false
	case tried.Of == c.trialKey() && tried.Blocked != "" && t.now < tried.Again:
		return t.wait(wire.PhaseWaiting, tried.Again-t.now, "the live patch is blocked because its health checks cannot run: %s", tried.Blocked)
	}
	return t.do(Action{Kind: Trial, Phase: wire.PhaseApplying, Digest: c.trialKey(), After: soon * 5, Reason: "running baseline health checks before applying the live patch"})
}

func (t *turn) followVendor(c VendorChange) bool {
	switch {
	case c.Step != VendorKeep && !c.Released && c.Order.Kernel != t.o.Kernel.Release: // the level went with its kernel
		return t.advanceVendor(c.to(VendorKeep), "the host runs another kernel")
	case c.Step == VendorDone:
		return false
	case c.Step == VendorVerify || c.Step == VendorWatch:
		return t.watchVendor(c)
	case c.Step == VendorApply && t.vendorBaseline(c), c.Step == VendorBoot && t.leave():
		return true
	}
	a := Action{Kind: Perform, Phase: wire.PhasePerforming, Does: wire.ActionVendor, Object: c.Order.String(), Nonce: fmt.Sprint(c.Nonce, "-", c.Seq), Vendor: &c}
	switch c.Step {
	case VendorApply:
		a.Reason = fmt.Sprintf("applying %s level %s", c.Order.Vendor, c.Order.Level)
	case VendorKeep:
		if a.Reason = "letting later boots load the current level"; c.Cause == "" { // else the failure would be reported for a newer order
			a.Phase = ""
		}
	case VendorBoot:
		a.Does, a.Object, a.Vendor, a.Back, a.Reason = wire.ActionReboot, c.Order.Kernel, nil, true, "rebooting to remove the live patch"
	default:
		a.Reason = with(fmt.Sprintf("reverting %s level %s", c.Order.Vendor, c.Order.Level), c.Cause)
	}
	if c.Cause != "" && c.Nonce == t.j.Desired.Nonce { // the server must not open the next wave meanwhile
		a.Phase, a.Reason, a.Code = wire.PhaseFailed, c.Cause, codeOf(c.Symptom)
	}
	return t.do(a)
}

// watchVendor treats a new level as it would a live patch: it runs the health checks once before it
// reports success, and again until the level is stable.
func (t *turn) watchVendor(c VendorChange) bool {
	tried := t.o.Trials
	compares := tried != nil && tried.Of == c.trialKey() && tried.Before // not after a restart of the agent
	switch {
	case compares && tried.Broken != "":
		return t.advanceVendor(c.unhealthy(verdict.HostCheck, tried.Broken), Unhealthy+tried.Broken)
	case compares && !tried.After:
		return t.do(Action{Kind: Trial, Phase: wire.PhaseVerifying, Digest: c.trialKey(), After: soon * 5, Reason: "running health checks"})
	case t.checkVendor(c):
		return true
	case c.Step == VendorVerify:
		return t.advanceVendor(c.to(VendorWatch), "the vendor's live patch is applied")
	case t.o.Blind == "" && t.now >= c.Since+t.o.Limits.Proven:
		return t.advanceVendor(c.to(VendorKeep), "the vendor's live patch is stable")
	case compares && t.now >= tried.Again:
		return t.do(Action{Kind: Trial, Digest: c.trialKey(), After: soon * 5, Reason: "repeating health checks"})
	}
	return false
}

func (t *turn) advanceVendor(c VendorChange, reason string) bool {
	r := t.record(RecordVendor)
	r.Order, r.Vendor = t.order, &c
	return t.note(r, reason)
}

// Switched returns the record of a Perform that is a step of a VendorChange. runs is the level in the
// kernel afterwards. That decides, and not err: tools fail after loading, and succeed without.
func Switched(a Action, o Observed, runs string, err error) Record {
	c := *a.Vendor
	cause := "the vendor's tool reported success, but the kernel runs " + levelName(runs)
	if err != nil {
		cause = err.Error()
	}
	live := c.Order.Vendor.Vendor().Revert == vendors.RevertLive
	switch {
	case c.Step == VendorKeep:
		c.Released = true
		c = c.to(VendorDone)
	case c.Step == VendorApply && runs == c.Order.Level:
		c = c.to(VendorVerify)
	case c.Step == VendorApply:
		c = c.fail(fmt.Sprintf("cannot apply %s level %s: %s", c.Order.Vendor, c.Order.Level, cause))
	case err == nil && live && runs == c.From:
		c = c.reverted(runs).to(VendorKeep)
	case err == nil && !live && runs != c.Order.Level: // the guard stays, or the next boot would load the level again
		c = c.reverted(runs).to(VendorDone)
	case !live && !c.Order.Undo: // only the server can order the reboot, within its budgets
		c = c.to(VendorDone)
	case !live && !c.Booted:
		c = c.to(VendorBoot)
	case live && c.Symptom.Code != "" && c.From != "": // no live patch is better than a harmful one
		c.From = ""
		c = c.to(VendorUndo)
	default:
		c.Cause = with(c.Cause+"; the revert failed too", cause)
		if c.Order.Undo {
			c.Cause = cause
		}
		c = c.to(VendorDone)
	}
	c.Cause = wire.Line(c.Cause, 2*maxCause)
	return Record{Kind: RecordVendor, Boot: o.Boot, Vendor: &c}
}

func levelName(level string) string {
	if level == "" {
		return "no live patch"
	}
	return "level " + level
}

// unfinishedOrder is unfinishedAction, except that a change of a vendor's level closes its order itself.
func (t *turn) unfinishedOrder() bool { return !t.j.vendorOpen() && t.unfinishedAction() }
