// Package converge decides what a host does next. Next takes what the server
// wants, what the host's journal says and what its kernel shows, and returns
// one small action; the agent carries it out and asks again. Each action is
// safe to repeat, so that the agent may die between any two of them.
//
// The package is the agent's brain and the simulator's virtual host's: it
// never looks at a clock, a file or a network.
package converge

import (
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Kind says what an Action does.
type Kind string

const (
	// Wait does nothing. Phase and Reason say where the host stands.
	Wait Kind = "wait"
	// Note appends Record to the journal: something was found out or accepted.
	Note Kind = "note"
	// Refuse drops the order that was offered; Refusal says why.
	Refuse Kind = "refuse"
	// Fetch gets the bundle Digest onto the local disk and verifies it.
	Fetch Kind = "fetch"
	// Load journals Record (the intent), loads the module of bundle Digest and
	// journals what came of it, as Loaded or LoadFailed says.
	Load Kind = "load"
	// Watch looks at a transition until it ends or After has passed.
	Watch Kind = "watch"
	// Disable journals Record, if there is one, and disables live patch Module.
	// In a transition that means: reverse it.
	Disable Kind = "disable"
	// Unload removes Module from the kernel: a live patch that is off and to which
	// its builder has proven nothing can lead any more.
	Unload Kind = "unload"
	// Prepare gets the host ready for the ordered action, and asks whoever may object,
	// for Observed.Ready. It disturbs no work.
	Prepare Kind = "prepare"
	// Leave journals Record, if there is one, and takes the host out of
	// rotation. It is asked for again until Observed.Out says that it is out.
	Leave Kind = "leave"
	// Perform journals Record, if there is one, and carries out the ordered
	// action Does. A reboot boots Object once and leaves the default as it is,
	// so that a crash comes back with the earlier kernel; it and a replacement
	// end the boot. Of the others the agent journals the outcome as Acted says,
	// before it asks for anything else. Both are asked for again if the agent died before
	// that, and done once: of a restart see Action.Run, and a module that is in place stays.
	Perform Kind = "perform"
	// Probe runs the host's probes, for Observed.Probes.
	Probe Kind = "probe"
	// Trial has the host try what must still work, for Observed.Trials.
	Trial Kind = "trial"
	// Check runs a policy's checks once, for Observed.Checked.
	Check Kind = "check"
	// Commit makes the running kernel the one that boots by default.
	Commit Kind = "commit"
	// Enter journals Record, if there is one, and puts the host back in
	// rotation. It is asked for again until Observed.Out says that it is in.
	Enter Kind = "enter"
)

// Action is the one next thing to do.
type Action struct {
	Kind   Kind
	Phase  wire.Phase
	Reason string
	// Code is reason.OutOfRotation or reason.RuleUpdateUnhealthy where failed health checks are the Reason.
	Code   reason.Code
	Digest bundle.Digest
	Module string
	// Does, Object and Nonce are what a Perform carries out, and a Prepare is for.
	Does   wire.Action
	Object string
	Nonce  string
	// Kexec and Soft are the short ways that the order allows for a reboot. A soft reboot does not end
	// the boot: the next agent is asked for the same Perform, and journals its outcome.
	Kexec, Soft bool
	// Again is set if the reboot repeats one that did not end well.
	Again bool
	// Run is that of a unit which a Perform is to end: if it has ended, that was done before.
	// For a reboot it is the release of the kernel that was found ready.
	Run string
	// Back: a Perform goes back to what is the default still.
	Back bool
	// Update is set for the steps of a package update, and for its Prepare.
	Update *UpdateTask
	// Vendor is set for the steps that change a vendor's live patch.
	Vendor *VendorChange
	// Check is set for a Check.
	Check *CheckTask
	// Record is to be durable before the action begins. Its Kind is empty if there is none.
	Record Record
	// Refusal is set when something asked for was turned down for good.
	Refusal *wire.Refusal
	// After is when to ask again even if nothing happens, 0 for no need.
	After time.Duration
}

// Acts says whether the action changes the host beyond its journal.
func (a Action) Acts() bool {
	switch a.Kind {
	case Fetch, Load, Disable, Unload, Trial, Check, Prepare, Leave, Perform, Commit, Enter:
		return true
	}
	return false
}

// Undo is the action that takes a back, or false if nothing does: a Load is
// undone by a Disable (and then an Unload, once the transition is over), a
// Leave by an Enter. What was performed stays performed: the way back is
// another order.
func (a Action) Undo() (Action, bool) {
	switch a.Kind {
	case Load:
		return Action{Kind: Disable, Module: a.Module, Digest: a.Digest, Phase: wire.PhaseReverting}, true
	case Leave:
		return Action{Kind: Enter, Phase: wire.PhaseVerifying}, true
	}
	return Action{}, false
}

// Patch is one live patch as the kernel shows it.
type Patch struct {
	Name       string
	Enabled    bool // in a transition: the state it goes to
	Transition bool
	Partial    string // see wire.LivePatch
}

// Task holds up a transition.
type Task struct {
	PID  int
	Comm string
}

// Bundle is what the local disk has for one digest.
type Bundle struct {
	// Manifest of a bundle that is there, whole and signed by a publisher of this host.
	Manifest *bundle.Manifest
	// Signed: its module is signed for the kernel, so that only some names can be used.
	Signed bool
	// Withdrawn by its publisher, whether it is there or not.
	Withdrawn bool
	// Refused says why it was turned down for good, "" if it was not.
	Refused string
	// Failing says why it could not be fetched yet.
	Failing string
	// Retry is the CLOCK_BOOTTIME at which to fetch again after Failing.
	Retry time.Duration
}

// Permit is a verified permit and the time it lasts on this boot's CLOCK_BOOTTIME.
type Permit struct {
	Rollout string        `json:"rollout"`
	Epoch   uint64        `json:"epoch"`
	Seq     uint64        `json:"seq"`
	Until   time.Duration `json:"until_ns"`
}

// Observed is what the host shows right now.
type Observed struct {
	// Problem says that something could not be read; then nothing is done.
	Problem string
	Boot    string
	// Before is needed only when the journal has not seen Boot.
	Before  Before
	Kernel  kernel.ID
	Patches []Patch
	// Modules are the names of all loaded modules.
	Modules []string
	// Builds are the build ids of modules that live patches are for, "" where one has
	// none: of the loaded module, or else of what would be loaded. Others are not there.
	Builds map[string]string
	// Retired is how much memory Journal.Retired takes up, in bytes.
	Retired int64
	// Tasks hold up the transition that is going on; needed only when NeedTasks says so.
	Tasks []Task
	// Blind says why crash evidence of this boot cannot be seen, "" if it can:
	// then nothing becomes proven.
	Blind   string
	Stopped bool       // the stop file is there
	Ceiling fleet.Mode // what the host's owner allows at most
	// ByHand: the host's owner is asking, at the machine itself. Observe mode
	// does not bind them, and the stop file binds only what they load.
	ByHand bool
	// Runner is set for the one process that carries out local orders.
	Runner  bool
	Bundles map[bundle.Digest]Bundle
	// Least is the oldest date of a live patch to which a server may take the host back:
	// its publishers say so for this kernel. Zero for no such bound.
	Least  time.Time
	Permit *Permit
	Heard  time.Duration // CLOCK_BOOTTIME at which the server's last orders were asked for, 0 for never in this boot
	Limits Limits
	// Abilities are the ordered actions this agent can carry out.
	Abilities []wire.Action
	// Unable says why a reboot is none of them, if that is known.
	Unable string
	Ready  Ready
	// Out: no work reaches the host, and what it had has ended. OutBy names who
	// else than afloat keeps it out, "" for nobody.
	Out   bool
	OutBy string
	// OutLacking says what the way out of rotation, or back, waits for, if that is known.
	OutLacking string
	// RefusedHooks is why the agent would not run a hook between the start and the end of a drain, or "".
	RefusedHooks string
	// Default is the release that a boot takes which nobody ordered, "" if not known.
	Default string
	// ShortBoot is the nonce of the order whose newest reboot was by kexec or soft, until its health checks pass.
	ShortBoot string
	// Image the machine was made from, "" if not known.
	Image string
	// Made is the order by which this machine was made, zero for none.
	Made Made
	// Hot are modules that can be exchanged under load, because a parent keeps
	// up their work meanwhile.
	Hot    []string
	Probes Probes
	// Trials are nil where nobody tries the host.
	Trials  *Trials
	Update  UpdateStatus
	Checked Checked
}

// Made is what a provisioner hands to a machine that it makes on order, whose
// journal is empty: so that the order is not carried out again, and no older
// one is taken.
type Made struct {
	Nonce      string
	Generation uint64
}

// Ready is what came of the last Prepare.
type Ready struct {
	Nonce string        // of the order that it was for, "" if there was none yet
	Out   bool          // the host was out of rotation by then
	Until time.Duration // CLOCK_BOOTTIME at which it has to be asked again
	// Run is the present one of the unit that is to be restarted, or the release to boot.
	Run string
	// Not says what keeps the host from acting, "" for nothing. Passing: that goes by itself.
	Not     string
	Passing bool
	// Fault is set if Not is a fault, such as an unreachable archive, and not somebody's objection. Code may classify it.
	Fault  bool
	Code   reason.Code
	Update PreparedUpdate
}

// Probes are the outcome of the host's own probes since it was last disrupted.
type Probes struct {
	Known  bool   // they have ended
	Failed string // and what did not pass, "" if all did
	// Lacking is what has not passed yet, while they go on.
	Lacking string
	// Excused is set if the failure says nothing against the action: it was there before, or only the server is unreachable.
	Excused bool
	// Symptom is the first thing that has failed.
	Symptom verdict.Symptom
	// Forgiven is set if they have passed although the policy's checks still fail after a revert.
	Forgiven bool
	// WarmedUp is set if they have passed after a signal had failed for a while.
	WarmedUp bool
}

// Trials are the host's probes around the load of a live patch, in this boot.
type Trials struct {
	Of     bundle.Digest // the live patch, "" for none yet
	Before bool          // they have been run before it was loaded
	After  bool          // and after it was applied
	Again  time.Duration // CLOCK_BOOTTIME at which to run them again, as long as it is not proven
	Broken string        // what has failed since, "" for nothing
	// Blocked is why they could not run before the load. Again is then the time of the next attempt.
	Blocked string
}

// Mode is the lower of what the server's order and the host's owner allow.
func Mode(d wire.Desired, ceiling fleet.Mode) fleet.Mode {
	if d.Mode == fleet.ModeAct && ceiling == fleet.ModeAct {
		return fleet.ModeAct
	}
	return fleet.ModeObserve
}
