package rollout

import (
	"slices"

	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// HostPhase is where one host stands in a rollout.
type HostPhase string

const (
	Waiting    HostPhase = "waiting"   // not admitted: the planner says why
	Admitted   HostPhase = "admitted"  // told to start
	Applying   HostPhase = "applying"  // live: fetching, loading, in transition
	Soaking    HostPhase = "soaking"   // has the target, its wave is not over
	Draining   HostPhase = "draining"  // leaving rotation
	Performing HostPhase = "rebooting" // carrying out the action, whichever it is; the value is the released spelling
	Verifying  HostPhase = "verifying" // back, being checked
	Warming    HostPhase = "warming"   // in rotation, not at full strength yet
	Done       HostPhase = "done"      // has the target, and its wave is over or the rollout aborted
	Failed     HostPhase = "failed"    // could not get or keep the target, and was told to be what it was
	Reverting  HostPhase = "reverting" // told to be what it was before
	Reverted   HostPhase = "reverted"  // is what it was before
)

// HostPhases lists every phase in the order of the way through a rollout.
func HostPhases() []HostPhase {
	return []HostPhase{Waiting, Admitted, Draining, Applying, Performing, Verifying, Warming, Soaking, Done, Failed, Reverting, Reverted}
}

// Transition is one allowed move of a host and what causes it.
type Transition struct {
	From, To HostPhase
	By       string
}

// transitions is the one table of host moves, whatever the target. A report
// may be lost or overtaken by a later one, so a host may skip what lies between.
var transitions = slices.Concat(
	enter(Admitted, "The wave is open, and the budgets allow the host to start.", Waiting),
	enter(Applying, "The agent reports that it is loading the live patch.", Admitted),
	enter(Draining, "The agent reports that it is draining the host.", Admitted),
	enter(Performing, "The agent reports that it is performing the action.", Admitted, Draining),
	enter(Verifying, "The action is done, and the agent runs the health checks.", Admitted, Draining, Performing),
	enter(Warming, "The host is back in rotation.", Admitted, Draining, Performing, Verifying),
	enter(Soaking, "The host has the target and is in service.", Admitted, Applying, Draining, Performing, Verifying, Warming),
	enter(Done, "The wave ends, or the rollout is aborted.", Soaking),
	enter(Failed, "The agent reports a failure or refuses the change, or the host does not come back.", Admitted, Applying, Draining, Performing, Verifying, Warming),
	enter(Failed, "The host no longer has the target.", Soaking, Done),
	enter(Failed, "The revert fails.", Reverting),
	enter(Waiting, "The host is retried, because it went down without evidence of a crash.", Failed),
	enter(Waiting, "The order has left the host as it was: the host is skipped for now, or needs no update.", Admitted, Applying, Draining, Performing, Verifying, Warming, Reverting),
	enter(Reverting, "The rollout is aborted or reverted, or its bundle is withdrawn.", Admitted, Applying, Draining),
	enter(Reverting, "The rollout is reverted, or its bundle is withdrawn.", Performing, Verifying, Warming, Soaking, Done, Failed),
	enter(Reverted, "The agent reports the previous state.", Reverting),
	enter(Soaking, "The host made the change before it was canceled.", Reverting),
)

func enter(to HostPhase, by string, from ...HostPhase) (out []Transition) {
	for _, f := range from {
		out = append(out, Transition{f, to, by})
	}
	return out
}

// CanMove says whether a host may go from one phase to another.
func CanMove(from, to HostPhase) bool {
	return slices.ContainsFunc(transitions, func(t Transition) bool { return t.From == from && t.To == to })
}

// Acting says that a host in the phase is on its way: it is in an action.
func (p HostPhase) Acting() bool {
	switch p {
	case Admitted, Applying, Draining, Performing, Verifying, Warming, Reverting:
		return true
	}
	return false
}

// Acted says that a host in the phase is past the point of no return of an
// action that disrupts: an abort lets it finish.
func (p HostPhase) Acted() bool {
	switch p {
	case Performing, Verifying, Warming, Soaking, Done:
		return true
	}
	return false
}

// Exposed says that a host in the phase has the target, and may crash by it.
func (p HostPhase) Exposed() bool { return p == Soaking || p == Done }

// Phase is where a rollout stands.
type Phase string

const (
	PhaseRunning   Phase = "running"   // admits hosts, wave by wave
	PhasePaused    Phase = "paused"    // by a person, or by a revert verdict under onRevert: pause
	PhaseComplete  Phase = "complete"  // every wave is over; hosts that come later still get the target
	PhaseAborted   Phase = "aborted"   // takes nobody more; hosts keep what they have, and the gate still watches a live patch
	PhaseReverting Phase = "reverting" // hosts go back to what they were
	PhaseReverted  Phase = "reverted"  // all hosts are back; the version is remembered as bad
)

// next lists where a rollout may go from each phase.
func (p Phase) next() []Phase {
	switch p {
	case PhaseRunning:
		return []Phase{PhasePaused, PhaseComplete, PhaseAborted, PhaseReverting}
	case PhasePaused:
		return []Phase{PhaseRunning, PhaseAborted, PhaseReverting}
	case PhaseComplete:
		return []Phase{PhasePaused, PhaseAborted, PhaseReverting}
	case PhaseAborted:
		return []Phase{PhaseReverting}
	case PhaseReverting:
		return []Phase{PhaseReverted}
	}
	return nil
}

// CanGo says whether a rollout may go from p to another phase.
func (p Phase) CanGo(to Phase) bool { return slices.Contains(p.next(), to) }

// Open says that the rollout may admit hosts.
func (p Phase) Open() bool { return p == PhaseRunning || p == PhaseComplete }

// Over says that nothing more happens by itself.
func (p Phase) Over() bool { return p == PhaseAborted || p == PhaseReverted }

// Label returns a phase of the rollout's hosts as people read it.
func (r *Rollout) Label(p HostPhase) string {
	if p != Performing || !r.Policy.Target.CVE {
		return r.Policy.Target.Kind().PhaseLabel(string(p))
	}
	if r.Policy.Fallback == policy.FallbackReboot {
		return wire.ActionShield.Kind().Label + " or " + string(p)
	}
	return wire.ActionShield.Kind().Label
}
