package converge

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// This file decides when a policy's checks run: before every change, and while a live patch is on
// probation. After any other action they are part of Probe. They need no baseline, because a change
// begins only once they pass, so a restart of the agent loses nothing.

// CheckStage is the point of an order at which checks run.
type CheckStage uint8

// The values of CheckStage.
const (
	BeforeChange CheckStage = iota + 1
	AfterDrain              // finds the checks that the drain itself fails, which would be blamed on the change
	AfterChange
)

// CheckRun identifies what the checks are run for.
type CheckRun struct {
	Generation uint64
	Stage      CheckStage
}

// CheckTask is the input of a Check.
type CheckTask struct {
	CheckRun
	Checks wire.HealthChecks
}

// Checked is the result of the last Check in this boot.
type Checked struct {
	CheckRun
	// Failed is "" if all checks passed. Final is set once they have failed for long enough to count.
	Failed string
	Final  bool
	// Again is the CLOCK_BOOTTIME at which a result that is not final expires.
	Again time.Duration
}

// ActionChecks are the checks of the newest action. They outlive its order, so that a host that fails
// them stays out of rotation after the server has called the order off.
type ActionChecks struct {
	Checks wire.HealthChecks `json:"checks,omitempty"`
	// Reverting is set if they may keep failing, because a revert or a repair need not pass those that failed before it.
	Reverting bool `json:"reverting,omitempty"`
}

func foldLeaving(j *Journal, _ Record) error {
	if j.OrderedAction == nil || !j.OrderedAction.open() { // the drain is for another order
		j.ActionChecks = ActionChecks{}
	}
	j.Turning = TurningOut
	return nil
}

// runChecks returns the final failure of the checks, or reports whether the turn is spent on them.
func (t *turn) runChecks(task CheckTask, phase wire.Phase) (failed string, busy bool) {
	last, reason := t.o.Checked, "running the policy's checks"
	switch {
	case last.CheckRun != task.CheckRun:
	case last.Final:
		return last.Failed, false
	case last.Failed != "":
		if reason = with("the policy's checks fail", last.Failed); t.now < last.Again {
			return "", t.rest(phase, last.Again-t.now, reason)
		}
	case t.now < last.Again:
		return "", false
	default:
		phase = "" // a repetition is no news
	}
	return "", t.do(Action{Kind: Check, Phase: phase, Check: new(task), Reason: reason})
}

// unchecked holds a change until the policy's checks pass, and refuses the order if they do not.
// A guarded revert only learns whether they pass.
func (t *turn) unchecked(phase wire.Phase) bool {
	d := &t.j.Desired
	probesOnly := d.Guarded && len(d.Checks) > 0
	wantsChecks := !d.Repairs && (d.NeedsChecks() || probesOnly)
	hasLearned := probesOnly && t.j.failedBefore(t.o)
	if !wantsChecks || hasLearned {
		return false
	}
	stage, when := BeforeChange, "before the change"
	if t.j.Turning == TurningOut {
		stage, when = AfterDrain, "while drained, before the change"
	}
	failed, busy := t.runChecks(CheckTask{CheckRun{d.Generation, stage}, d.Checks}, phase)
	if busy || failed == "" || probesOnly {
		return busy
	}
	return t.wait(wire.PhaseRefused, 0, "unhealthy %s: %s", when, failed)
}

// passedBefore reports whether the checks have passed before the change of the current order.
func (t *turn) passedBefore() bool {
	last := &t.o.Checked
	ranBefore := last.Stage == BeforeChange || last.Stage == AfterDrain
	return last.Generation == t.j.Desired.Generation && ranBefore && last.Failed == ""
}

// failedBefore reports whether the checks have failed before the change of the current order.
func (j *Journal) failedBefore(o *Observed) bool {
	return o.Checked.Final && o.Checked.Stage != AfterChange && o.Checked.Generation == j.Desired.Generation
}

// checksLivePatch reports whether the target is the live patch that the order's checks are for.
func (t *turn) checksLivePatch() bool {
	d := &t.j.Desired
	return d.NeedsChecks() && d.Action == wire.ActionLive && t.order == Order{Generation: d.Generation}
}

// uncheckedLoad is unchecked for a live patch. It never delays the load that follows a reboot, or
// one for which the previous patch was already unloaded.
func (t *turn) uncheckedLoad() bool {
	if !t.checksLivePatch() || t.madeWay() {
		return false
	}
	loadedBefore := slices.ContainsFunc(t.j.Loads, func(k Key) bool { return k.Order == t.order })
	keptOverReboot := t.j.Kept != nil && t.j.Kept.Digest == t.target
	return !loadedBefore && !keptOverReboot && t.unchecked(wire.PhaseApplying)
}

// onProbation reports whether failed checks would revert a live patch.
func (t *turn) onProbation(patch *LoadedPatch) bool {
	return t.checksLivePatch() && patch.Order == t.order && !t.j.wasProven(patch.Digest)
}

// awaitsChecks reports whether a live patch cannot become stable yet, because it lacks a current pass.
func (t *turn) awaitsChecks(patch *LoadedPatch) bool {
	last := &t.o.Checked
	hasCurrentPass := last.CheckRun == CheckRun{t.order.Generation, AfterChange} && last.Failed == "" && t.now < last.Again
	return t.onProbation(patch) && !hasCurrentPass
}

// checkLivePatch reverts a live patch on probation under which the checks fail.
func (t *turn) checkLivePatch(patch LoadedPatch) bool {
	if t.o.ByHand || !t.onProbation(&patch) {
		return false
	}
	failed, busy := t.runChecks(CheckTask{CheckRun{t.order.Generation, AfterChange}, t.j.Desired.Checks}, wire.PhaseApplying)
	if busy || failed == "" {
		return busy
	}
	return t.giveUpUnhealthy(patch, verdict.PolicyCheck, failed)
}

// checkVendor is checkLivePatch for a vendor's level.
func (t *turn) checkVendor(c VendorChange) bool {
	d := &t.j.Desired
	if !d.NeedsChecks() || d.Nonce != c.Nonce {
		return false
	}
	failed, busy := t.runChecks(CheckTask{CheckRun{d.Generation, AfterChange}, d.Checks}, wire.PhaseVerifying)
	if busy || failed == "" {
		return busy
	}
	return t.advanceVendor(c.unhealthy(verdict.PolicyCheck, failed), Unhealthy+failed)
}

// giveUpUnhealthy reverts a live patch under which a health check fails.
func (t *turn) giveUpUnhealthy(patch LoadedPatch, code verdict.Code, failed string) bool {
	t.giveUp(patch, "the agent reverted the live patch because a "+Unhealthy+failed)
	t.out.Record.Symptom.Code = code
	return true
}

// failed reports the end of an order. The symptom is zero unless health checks are the cause.
func (t *turn) failed(symptom verdict.Symptom, why string) bool {
	t.rest(wire.PhaseFailed, 0, why)
	t.out.Code = codeOf(symptom)
	return true
}

func codeOf(symptom verdict.Symptom) reason.Code {
	if symptom.Code == "" {
		return ""
	}
	return reason.RuleUpdateUnhealthy
}
