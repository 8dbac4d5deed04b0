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
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Agents without package updates do not know these kinds, so they refuse the journal.
const (
	RecordUpdateBegun RecordKind = "update-begun" // RecordBegun for the packages action, with its first Update
	RecordUpdate      RecordKind = "update"       // the Update has reached another step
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

// Watching reports whether the host has an update on probation, under the order that brought it or
// under a live patch that has cut its soak short.
func (j Journal) Watching() bool {
	return j.Update != nil && j.Update.Step == StepWatch && j.orderCoversUpdate()
}

// orderCoversUpdate reports whether the current order still asks for the checks of the newest update.
func (j *Journal) orderCoversUpdate() bool {
	return j.Update.isFor(j.Desired.Nonce) || j.soakWasCut()
}

// soakWasCut reports whether the order is a live patch that asks for the checks of the update before it.
func (j *Journal) soakWasCut() bool {
	if j.Desired.Action != wire.ActionLive || j.Desired.Soak <= 0 {
		return false
	}
	return j.OrderedAction != nil && j.Update.isFor(j.OrderedAction.Nonce)
}

// WatchChecks returns the policy's checks that the probation of an update repeats.
func (j *Journal) WatchChecks() wire.HealthChecks {
	if j.Update.unrepaired() && j.orderCoversUpdate() {
		return nil
	}
	if j.soakWasCut() {
		return j.ActionChecks.Checks
	}
	return j.Desired.Checks
}

// unrepaired reports whether an installation has left the policy's checks failing as before. They then say nothing about it. u may be nil.
func (u *Update) unrepaired() bool { return u != nil && u.Persisted && !u.Undo }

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
		installed[i].Without = installed[i].Without.plus(w.Units)
		if w.Kernel {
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
	if u.Search != nil && !j.Plan.isFor(u.Nonce) {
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
	j.Installed = afterEarlier(j.Installed, u.Search)
	if !u.Undo {
		j.Installed = tail(append(withoutEndedWatches(j.Installed, j.StartTimes.Before+r.Uptime), u.Of), maxInstalled)
	}
	// A failure counts too: the nonce tells the server that there is something to undo.
	carriedOut := u.Step == StepWatch || u.Step == StepDone || u.Step == StepFailed
	if carriedOut && !j.OrderedAction.Done {
		j = j.actionDone()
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
	checkedNewPackages := u.Step == StepVerify && !u.Undo
	mayBePowerCut := r.Crash == nil || r.Crash.Kind == wire.CrashUnorderedBoot
	firstReset := u.Search != nil && !u.Reset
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
	case checkedNewPackages && mayBePowerCut && firstReset: // one power cut says nothing against the update
		u.Reset, u.Units = true, nil
		if u.Release != "" {
			u.Step = StepReboot
		}
	case checkedNewPackages:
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
	installing := t.j.Update != nil && t.j.Update.Step == StepChange
	return installing && t.o.Before.Crashed == nil && !suspect
}
