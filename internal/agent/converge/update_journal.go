package converge

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Agents without package updates do not know these kinds, so they refuse the journal.
const (
	RecordUpdateBegun RecordKind = "update-begun" // RecordBegun for the packages action, with its first Update
	RecordUpdate      RecordKind = "update"       // the Update has reached another step
)

// Step is the progress of a package update. An undo takes the same steps.
type Step string

// The steps of an update. The host is drained during the first five.
const (
	StepChange   Step = "change"   // install or restore the packages
	StepRestart  Step = "restart"  // restart Units
	StepReboot   Step = "reboot"   // wait until nothing objects to a reboot
	StepBooting  Step = "booting"  // reboot into Release
	StepVerify   Step = "verify"   // run the health checks
	StepWatch    Step = "watch"    // repeat them in rotation, until Limits.Proven and Desired.Soak have passed
	StepDone     Step = "done"     // the order is carried out
	StepReverted Step = "reverted" // the update failed, and the agent has undone it
	StepFailed   Step = "failed"   // the host is unhealthy, or may still have the update
)

// InstalledSet is a set that changed this host. An undo order can name nothing else.
type InstalledSet struct {
	Nonce string `json:"nonce"` // of the install order
	Set   string `json:"set"`
	// Tx is the digest of the stored transaction.
	Tx string `json:"tx,omitempty"`
	// From is the kernel that ran before, and Kernel the one that the update brought, if any.
	From   string `json:"from"`
	Kernel string `json:"kernel,omitempty"`
	// Without are the units of the transaction that were left out or have been undone.
	Without Units `json:"without,omitempty"`
	// Watch is nil unless the order has asked for a watch period.
	Watch *WatchPeriod `json:"watch,omitempty"`
}

// Update is the state of the newest packages action.
type Update struct {
	Nonce string        `json:"nonce"`
	Of    InstalledSet  `json:"of"`
	Then  packages.Then `json:"then"`
	Step  Step          `json:"step"`
	// Seq counts the steps and boots so far, and Since is the CLOCK_BOOTTIME of the last.
	Seq   int           `json:"seq,omitempty"`
	Since time.Duration `json:"since_ns,omitempty"`
	// Undo is set on the way back, and Restored once the old packages are installed again.
	Undo     bool `json:"undo,omitempty"`
	Restored bool `json:"restored,omitempty"`
	// Cause is why the update failed. It is "" while an ordered undo goes well, and once a part is kept.
	Cause string `json:"cause,omitempty"`
	// Units are the services to restart and verify.
	Units []string `json:"units,omitempty"`
	// Reloaded are those of them that have replaced their code without a restart. Postponed are the stale services that this trial leaves alone.
	Reloaded  []string `json:"reloaded,omitempty"`
	Postponed []string `json:"postponed,omitempty"`
	// Unable are the services that keep running because their new processes did not start.
	Unable []string `json:"unable,omitempty"`
	// CaughtUp is set once this trial has restarted them after a failure.
	CaughtUp bool `json:"caught_up,omitempty"`
	// Downtime is how long services have been down since the update began, or since its last boot.
	Downtime []restart.Outage `json:"downtime,omitempty"`
	// Rules are the policy's restart rules, which outlast its order. Services is what has come of them so far.
	Rules    restart.Rules   `json:"rules,omitzero"`
	Services restart.Outcome `json:"services,omitzero"`
	// Stopped are the services that afloat's own steps have taken down, and that it has not started since.
	// Halted are those that a package of this trial has stopped itself. Starting them would hide that fault.
	Stopped []string `json:"stopped,omitempty"`
	Halted  []string `json:"halted,omitempty"`
	// Revived is set once this trial has started the services of Fault.KnockedOver.
	Revived bool `json:"revived,omitempty"`
	// Outside is what someone else had stopped or unmounted when the health checks passed, or when the soak ended.
	Outside []Trouble `json:"outside,omitempty"`
	// Persisted is wire.UpdateResult.Persisted.
	Persisted bool `json:"persisted,omitempty"`
	// Watch is that of the order. FailedAfter is how long the host had been back when it failed in rotation.
	Watch       time.Duration `json:"watch_ns,omitempty"`
	FailedAfter time.Duration `json:"failed_after_ns,omitempty"`
	// NoReboot is Outdated.NoReboot, and Repaired is set once this trial has tried a reboot against a lasting loss.
	NoReboot bool `json:"no_reboot,omitempty"`
	Repaired bool `json:"repaired,omitempty"`
	// Broke is what is still broken with the old packages, on a host that was healthy.
	Broke string `json:"broke,omitempty"`
	// Release is the kernel to boot, "" for the default. Back marks the boot that leaves
	// the update's kernel before its package is removed.
	Release string `json:"release,omitempty"`
	Back    bool   `json:"back,omitempty"`
	// Cuts counts the boots that interrupted StepChange, or the way back to it.
	Cuts int `json:"cuts,omitempty"`
	// Reset is set once an unexplained boot has interrupted the health checks of this trial,
	// or they have failed after a short reboot.
	Reset  bool    `json:"reset,omitempty"`
	Search *Search `json:"search,omitempty"`
	// HookFailed is set once a hook has failed with new packages.
	HookFailed bool `json:"hook_failed,omitempty"`
	// Undoes is the work of an ordered undo. If it is empty, all of Of is undone.
	Undoes []Work `json:"undoes,omitempty"`
	// Stays are the packages that it cannot take back.
	Stays    []packages.Package `json:"stays,omitempty"`
	WhyStays string             `json:"why_stays,omitempty"`
	// Guarded is that of an ordered undo. Harm is how the old packages have broken the host, or "". Redoing is set
	// while it has the newer ones again.
	Guarded bool   `json:"guarded,omitempty"`
	Harm    string `json:"harm,omitempty"`
	Redoing bool   `json:"redoing,omitempty"`
	// Restarts is UpdateStatus.Restarts during the watch. A boot makes the counts UnknownRestarts.
	Restarts map[string]int `json:"restarts,omitempty"`
}

// Updates is what a journal knows of package updates.
type Updates struct {
	Update    *Update        `json:"update,omitempty"`
	Installed []InstalledSet `json:"installed,omitempty"` // oldest first, without those that were undone
	// Plan is that of the newest install order that began, or had nothing to install.
	Plan *Plan `json:"plan,omitempty"`
	// Ordered is when the newest packages order was accepted, on the clock of StartTimes.
	Ordered time.Duration `json:"ordered_ns,omitempty"`
}

const (
	// PrepareWithin is how long a fault that may pass can keep a packages order from starting.
	PrepareWithin = 10 * time.Minute
	// UnknownRestarts stands for a count that has to be read again.
	UnknownRestarts = -1

	listWithin   = 2 * time.Minute // see awaitsList
	maxInstalled = 512             // three weeks of hourly updates
	maxCuts      = 3
	maxCause     = 400 // bytes; a report has room for two
	// Unhealthy starts the reason of every health failure. Released servers look for it.
	Unhealthy = packages.Unhealthy
	// interrupted is the reason of a boot record that follows a power cut during StepChange.
	interrupted = "power loss or reset during a package update"
)

// Active reports whether the update still needs the host out of rotation.
func (u *Update) Active() bool {
	return u != nil && slices.Contains([]Step{StepChange, StepRestart, StepReboot, StepBooting, StepVerify}, u.Step)
}

// Watching reports whether the host has an update on probation, under the order that brought it or
// under a live patch that has cut its soak short.
func (j Journal) Watching() bool {
	return j.Update != nil && j.Update.Step == StepWatch && (j.Update.Nonce == j.Desired.Nonce || j.soakWasCut())
}

// soakWasCut reports whether the order is a live patch that asks for the checks of the update before it.
func (j *Journal) soakWasCut() bool {
	return j.Desired.Action == wire.ActionLive && j.Desired.Soak > 0 && j.Update != nil && j.OrderedAction != nil && j.OrderedAction.Nonce == j.Update.Nonce
}

// WatchChecks returns the policy's checks that the probation of an update repeats.
func (j *Journal) WatchChecks() wire.HealthChecks {
	if j.Update.unrepaired() && (j.soakWasCut() || j.Update.Nonce == j.Desired.Nonce) {
		return nil
	}
	if j.soakWasCut() {
		return j.ActionChecks.Checks
	}
	return j.Desired.Checks
}

// unrepaired reports whether an installation has left the policy's checks failing as before. They then say nothing about it. u may be nil.
func (u *Update) unrepaired() bool { return u != nil && u.Persisted && !u.Undo }

func (u Update) to(step Step) Update {
	u.Step = step
	u.Seq++
	return u
}

// withPlan keeps the plan of a record, if it has one.
func (u Updates) withPlan(r Record) Updates {
	if r.Plan != nil {
		plan := *r.Plan
		plan.Nonce, u.Plan = r.Nonce, &plan
	}
	return u
}

// afterUndo returns what remains installed after some work.
func afterUndo(installed []InstalledSet, w Work) []InstalledSet {
	i := slices.IndexFunc(installed, func(s InstalledSet) bool { return s.Nonce == w.Of.Nonce })
	switch installed = slices.Clone(installed); {
	case i < 0:
	case !w.Partial:
		installed = slices.Delete(installed, i, i+1)
	default:
		if installed[i].Without = installed[i].Without.plus(w.Units); w.Kernel {
			installed[i].Kernel = ""
		}
	}
	return installed
}

func foldUpdateBegun(j Journal, r Record) (Journal, error) {
	if j.Update.Active() {
		return j, errors.New("another package update is in progress")
	}
	j, err := foldBegun(j, r)
	if err != nil {
		return j, err
	}
	j.Updates = j.withPlan(r)
	return foldUpdate(j, r)
}

func foldUpdate(j Journal, r Record) (Journal, error) {
	if r.Update == nil || j.OrderedAction == nil || j.OrderedAction.Nonce != r.Update.Nonce {
		return j, errors.New("no matching package update was started")
	}
	u := *r.Update
	if u.Search != nil && (j.Plan == nil || j.Plan.Nonce != u.Nonce) {
		return j, errors.New("the plan of the package update is missing")
	}
	u.Since = r.Uptime
	j.Update = &u
	switch {
	case u.Guarded && u.Active(): // it may still be redone
	case len(u.Undoes) > 0 && u.Restored:
		for _, w := range u.Undoes {
			j.Installed = afterUndo(j.Installed, w)
		}
	case !u.Undo || u.Restored:
		j.Installed = afterUndo(j.Installed, Work{Of: u.Of})
	}
	if !u.Undo {
		j.Installed = tail(append(withoutEndedWatches(j.Installed, j.StartTimes.Before+r.Uptime), u.Of), maxInstalled)
	}
	if (u.Step == StepWatch || u.Step == StepDone || u.Step == StepFailed) && !j.OrderedAction.Done {
		j = j.actionDone() // after a failure too: the nonce tells the server that there is something to undo
	}
	switch u.Step {
	case StepChange, StepRestart, StepReboot, StepBooting, StepVerify, StepWatch, StepDone:
	case StepReverted:
		j = j.actionFailed(u.whyReverted())
	case StepFailed:
		j = j.actionFailed(u.Cause)
		j.OrderedAction.Broke = u.Broke
	default:
		return j, fmt.Errorf("unknown step %q", u.Step)
	}
	return j, nil
}

// updateAfterBoot carries the update into a new boot.
func (j Journal) updateAfterBoot(r Record) Journal {
	if j.Update == nil {
		return j
	}
	u := j.Update.to(j.Update.Step)
	u.Since = r.Uptime
	switch {
	case u.Step == StepChange:
		u.Cuts++
	case u.Step == StepBooting && u.Back:
		u.Step = StepChange
	case u.Step == StepBooting, u.Step == StepRestart, u.Step == StepVerify && r.Clean:
		u.Step, u.Units = StepVerify, nil // a boot restarts them all
		if r.Crash != nil {
			last := *j.OrderedAction
			last.Words, _, _ = strings.Cut(r.Crash.Text, "\n")
			j.OrderedAction = &last
		}
	case u.Step == StepVerify && !u.Undo && u.Search != nil && !u.Reset && (r.Crash == nil || r.Crash.Kind == wire.CrashUnorderedBoot):
		if u.Reset, u.Units = true, nil; u.Release != "" { // one power cut says nothing against the update
			u.Step = StepReboot
		}
	case u.Step == StepVerify && !u.Undo:
		u = u.trialFailed(j.Plan, reason.PackageUnhealthy, Unhealthy+"the host went down before its health checks passed", Fault{Symptom: verdict.Symptom{Code: verdict.BootFailed}})
	case len(u.Restarts) > 0:
		u.Restarts = maps.Clone(u.Restarts)
		for name := range u.Restarts {
			u.Restarts[name] = UnknownRestarts
		}
	}
	j.Update = &u
	return j
}

// cutOff reports whether the last boot ended during an installation, with no sign of a crash
// and no unproven live patch to suspect. That says nothing against the update.
func (t *turn) cutOff() bool {
	_, _, suspect := t.j.suspect()
	return t.j.Update != nil && t.j.Update.Step == StepChange && t.o.Before.Crashed == nil && !suspect
}
