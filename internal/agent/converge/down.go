package converge

import "github.com/afloat-project/afloat/internal/model/wire"

// StillDown reports whether the last action has failed, and the host has not returned to rotation since.
func (j *Journal) StillDown() bool {
	last := j.OrderedAction
	lastFailed := last != nil && (last.Failed != "" || last.WasDown)
	return lastFailed && j.outSinceChange()
}

// outSinceChange reports whether the host is drained, and has not passed its health checks since it was changed.
func (j *Journal) outSinceChange() bool { return j.Cold && j.Turning == TurningOut }

// blamesAction reports whether the failed health checks are the last action's doing.
func (j *Journal) blamesAction(p Probes) bool {
	healthyBefore := j.OrderedAction != nil && !j.OrderedAction.WasDown
	return p.Failed != "" && !p.Excused && healthyBefore
}

// Down returns Report.Down. last is the newest action with a Phase.
func (j *Journal) Down(o *Observed, last Action) wire.Down {
	a := j.OrderedAction
	stillTrying := j.Update.Active() || last.Phase == wire.PhasePerforming
	if a == nil || a.Failed == "" || stillTrying {
		return wire.Down{}
	}
	d := wire.Down{Nonce: a.Nonce, Generation: a.Order.Generation}
	current := j.outSinceChange() || j.Desired.Nonce == a.Nonce
	leftKernel := a.Returning || a.Returned
	switch {
	case current && a.Broke != "" && !leftKernel:
		d.Symptom = a.Broke
	case j.StillDown() && j.blamesAction(o.Probes):
		d.Symptom = wire.Line(o.Probes.Failed, wire.MaxSymptom)
	default:
		return wire.Down{}
	}
	switch u := j.Update; {
	case u.isFor(a.Nonce) && !u.Restored:
		d.Undo = wire.UndoFailed
	case u.isFor(a.Nonce), a.Returned:
		d.Undo = wire.UndoDidNotHelp
	}
	return d
}

// checksWayBack runs the health checks before the host reports that it fell back to its old kernel, or
// could not undo an update. The server takes the next host at once unless that report says that this one is down.
func (t *turn) checksWayBack() bool {
	last, u := t.j.OrderedAction, t.j.Update
	undoFailed := u.isFor(last.Nonce) && u.Step == StepFailed && u.undoIncomplete()
	triedWayBack := last.Returned || undoFailed
	if !triedWayBack || !t.j.StillDown() || t.o.Probes.Known {
		return false
	}
	return t.do(Action{Kind: Probe, Phase: wire.PhaseVerifying, After: soon * 5, Reason: with("running health checks", t.o.Probes.Lacking)})
}
