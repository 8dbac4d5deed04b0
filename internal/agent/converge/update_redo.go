package converge

import (
	"slices"

	"github.com/afloat-project/afloat/internal/model/wire"
)

// The old packages can break a host too, as when an application has come to need the new library. A guarded
// undo then installs the newer ones again, while the host is still drained. If that does not repair it
// either, the versions are not the cause, and the host ends with those that were ordered.

// mayRedo reports whether an undo that has broken the host goes back to the newer packages. A kernel does not.
func (u Update) mayRedo() bool {
	reversible := len(u.Undoes) > 0 && u.Of.Kernel == ""
	return u.Guarded && u.Harm == "" && reversible
}

// redo begins that. The services of the fault are started afterwards.
func (u Update) redo(cause string, f Fault) Update {
	u.Harm, u.Redoing = wire.Line(cause, maxCause), true
	return u.again(f)
}

// redoFailed undoes the packages a second time.
func (u Update) redoFailed(f Fault) Update {
	u.Redoing = false
	return u.again(f)
}

// again begins the next trial of a guarded undo. All of its trials share one repair by reboot.
func (u Update) again(f Fault) Update {
	u.TrialState = TrialState{Undo: true, Repaired: u.Repaired}
	u.Stopped = unionOfUnits(u.Stopped, f.Stopped)
	if f.Service != "" {
		u.Stopped = unionOfUnits(u.Stopped, []string{f.Service})
	}
	return u.to(StepChange)
}

// redoWork returns the installations that reverse Undoes.
func (u Update) redoWork() (all []Work) {
	for _, w := range slices.Backward(u.Undoes) {
		all = append(all, Work{Of: w.Of, Units: w.Units})
	}
	return all
}

// Redone reports whether the host is healthy with the newer packages again, after the old ones broke it.
func (u Update) Redone() bool { return u.Redoing && u.Step == StepReverted }

// whyReverted begins with the result, because long reasons are cut.
func (u Update) whyReverted() string {
	if u.Redoing {
		return "the host needs the newer packages, and has them again: with the old ones, " + u.Harm
	}
	return "the agent reverted the update: " + u.Cause
}
