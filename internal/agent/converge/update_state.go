package converge

import (
	"time"

	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/signals"
	"github.com/afloat-project/afloat/internal/model/verdict"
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

// Update is the state of the newest packages action. It consists of one or more trials, and each
// trial changes packages, restarts services or reboots, and runs the health checks:
//
//	change ─► restart ──────────► verify ─► watch ─► done
//	  ▲   └─► reboot ─► booting ─┘  │  └──► reverted or failed
//	  └───────── next trial ────────┘
//
// Each phase keeps its data in a struct of its own. They are embedded, because the journal stores one flat object.
type Update struct {
	Nonce string        `json:"nonce"`
	Of    InstalledSet  `json:"of"`
	Then  packages.Then `json:"then"`
	Step  Step          `json:"step"`
	// Seq counts the steps and boots so far, and Since is the CLOCK_BOOTTIME of the last.
	Seq   int           `json:"seq,omitempty"`
	Since time.Duration `json:"since_ns,omitempty"`
	// Cause is why the update failed. It is "" while an ordered undo goes well, and once a part is kept.
	Cause string `json:"cause,omitempty"`
	// Search chooses the packages of each trial. It is nil for an ordered undo.
	Search *Search `json:"search,omitempty"`
	// HookFailed is set once a hook has failed with new packages, in any trial.
	HookFailed bool `json:"hook_failed,omitempty"`

	TrialState
	Restarting
	Rebooting
	Probation
	OrderedUndo
}

// TrialState is what holds for one combination of packages only. The next trial replaces it as a whole.
type TrialState struct {
	// Undo is set on the way back, and Restored once the old packages are installed again.
	Undo     bool `json:"undo,omitempty"`
	Restored bool `json:"restored,omitempty"`
	// Cuts counts the boots that interrupted StepChange, or the way back to it.
	Cuts int `json:"cuts,omitempty"`
	// Halted are the services that a package has stopped itself. Starting them would hide that fault.
	Halted []string `json:"halted,omitempty"`
	// Postponed are the stale services that are not restarted yet. CaughtUp is set once a failure has restarted them.
	Postponed []string `json:"postponed,omitempty"`
	CaughtUp  bool     `json:"caught_up,omitempty"`
	// Revived is set once the services of Fault.KnockedOver have been started.
	Revived bool `json:"revived,omitempty"`
	// Repaired is set once a reboot has been tried against a lasting loss.
	Repaired bool `json:"repaired,omitempty"`
	// Reset is set once an unexplained boot has interrupted the health checks, or they have failed after a short reboot.
	Reset bool `json:"reset,omitempty"`
	// Broke is what is still broken with the old packages, on a host that was healthy.
	Broke string `json:"broke,omitempty"`
}

// Restarting is the data of StepRestart. It outlasts a trial, because a service stays stale or down until it is started.
type Restarting struct {
	// Units are the services to restart and verify. Reloaded are those that have replaced their code without a restart.
	Units    []string `json:"units,omitempty"`
	Reloaded []string `json:"reloaded,omitempty"`
	// Unable are the services that keep running because their new processes did not start.
	Unable []string `json:"unable,omitempty"`
	// Stopped are the services that afloat's own steps have taken down, and that it has not started since.
	Stopped []string `json:"stopped,omitempty"`
	// Rules are the policy's restart rules, which outlast its order. Services is what has come of them so far.
	Rules    restart.Rules   `json:"rules,omitzero"`
	Services restart.Outcome `json:"services,omitzero"`
	// ByOthers are those of Services.Restart that someone else has restarted. They run the new code, so they are watched, but not reported.
	ByOthers []string `json:"by_others,omitempty"`
	// Downtime is how long services have been down since the update began, or since its last boot.
	Downtime []restart.Outage `json:"downtime,omitempty"`
	// FailedWorkloads need a start in the next trial too.
	FailedWorkloads FailedWorkloads `json:"failed_workloads,omitzero"`
}

// Rebooting is the data of StepReboot and StepBooting. StepVerify compares it with the running kernel.
type Rebooting struct {
	// Release is the kernel to boot, "" for the default.
	Release string `json:"release,omitempty"`
	// Back marks the boot that leaves the update's kernel before its package is removed.
	Back bool `json:"back,omitempty"`
	// NoReboot is set if a reboot would stop an exempt service on a host without a drain.
	NoReboot bool `json:"no_reboot,omitempty"`
}

// Probation is the data of StepWatch: what the health checks found when they passed, and what has happened since.
type Probation struct {
	// Watch is the watch period that the order asks for.
	Watch time.Duration `json:"watch_ns,omitempty"`
	// Restarts has the counts of automatic restarts when the checks passed. A boot makes them UnknownRestarts.
	Restarts map[string]int `json:"restarts,omitempty"`
	// Outside is what someone else had stopped or unmounted when the health checks passed, or when the soak ended.
	Outside []Trouble `json:"outside,omitempty"`
	// Seen is what the signals showed when the checks passed.
	Seen signals.Seen `json:"seen,omitzero"`
	// Persisted is wire.UpdateResult.Persisted.
	Persisted bool `json:"persisted,omitempty"`
	// FailedAfter is how long the host had been back in rotation when it failed.
	FailedAfter time.Duration `json:"failed_after_ns,omitempty"`
}

// OrderedUndo is the data of an undo order. It is zero for an installation, also while that undoes itself.
type OrderedUndo struct {
	// Undoes is the work to do. If it is empty, all of Of is undone.
	Undoes []Work `json:"undoes,omitempty"`
	// Stays are the packages that cannot be taken back.
	Stays    []packages.Package `json:"stays,omitempty"`
	WhyStays string             `json:"why_stays,omitempty"`
	// Guarded is set if the newer packages are installed again when the old ones break the host.
	// Harm is how they have broken it, or "". Redoing is set while the host has the newer ones again.
	Guarded bool   `json:"guarded,omitempty"`
	Harm    string `json:"harm,omitempty"`
	Redoing bool   `json:"redoing,omitempty"`
	// Outlasting is Search.Unexplained for an undo.
	Outlasting []verdict.Observation `json:"outlasting,omitempty"`
}

// Active reports whether the update still needs the host out of rotation. u may be nil.
func (u *Update) Active() bool {
	if u == nil {
		return false
	}
	switch u.Step {
	case StepChange, StepRestart, StepReboot, StepBooting, StepVerify:
		return true
	}
	return false
}

// InPlace reports whether an update is changing packages, restarting services or checking them, without a reboot.
func (u *Update) InPlace() bool {
	if !u.Active() || u.Step == StepReboot || u.Step == StepBooting {
		return false
	}
	return u.Release == "" && u.Cuts == 0
}

// isFor reports whether the update carries out the order with the given nonce. u may be nil.
func (u *Update) isFor(nonce string) bool { return u != nil && u.Nonce == nonce }

// undoIncomplete reports whether the way back has begun, and the old packages are not installed yet.
func (t TrialState) undoIncomplete() bool { return t.Undo && !t.Restored }

func (u Update) to(step Step) Update {
	u.Step = step
	u.Seq++
	return u
}
