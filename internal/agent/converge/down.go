package converge

import "github.com/afloat-project/afloat/internal/model/wire"

// StillDown reports whether the last action has failed, and the host has not returned to rotation since.
func (j *Journal) StillDown() bool {
	return j.Cold && j.Turning == TurningOut && j.OrderedAction != nil && (j.OrderedAction.Failed != "" || j.OrderedAction.WasDown)
}

// blamesAction reports whether the failed health checks are the last action's doing.
func (j *Journal) blamesAction(p Probes) bool {
	return p.Failed != "" && !p.Excused && j.OrderedAction != nil && !j.OrderedAction.WasDown
}

// Down returns Report.Down. last is the newest action with a Phase.
func (j *Journal) Down(o *Observed, last Action) wire.Down {
	a := j.OrderedAction
	if a == nil || a.Failed == "" || j.Update.Active() || last.Phase == wire.PhasePerforming { // the agent is still trying
		return wire.Down{}
	}
	d := wire.Down{Nonce: a.Nonce, Generation: a.Order.Generation}
	current := j.Turning == TurningOut && j.Cold || j.Desired.Nonce == a.Nonce
	switch {
	case current && a.Broke != "" && !a.Returning && !a.Returned:
		d.Symptom = a.Broke
	case j.StillDown() && j.blamesAction(o.Probes):
		d.Symptom = wire.Line(o.Probes.Failed, wire.MaxSymptom)
	default:
		return wire.Down{}
	}
	switch u := j.Update; {
	case u != nil && u.Nonce == a.Nonce && !u.Restored:
		d.Undo = wire.UndoFailed
	case u != nil && u.Nonce == a.Nonce, a.Returned:
		d.Undo = wire.UndoDidNotHelp
	}
	return d
}

// checksWayBack runs the health checks before the host reports that it fell back to its old kernel, or
// could not undo an update. The server takes the next host at once unless that report says that this one is down.
func (t *turn) checksWayBack() bool {
	last, u := t.j.OrderedAction, t.j.Update
	undoFailed := u != nil && u.Nonce == last.Nonce && u.Step == StepFailed && u.Undo && !u.Restored
	if !last.Returned && !undoFailed || !t.j.StillDown() || t.o.Probes.Known {
		return false
	}
	return t.do(Action{Kind: Probe, Phase: wire.PhaseVerifying, After: soon * 5, Reason: with("running health checks", t.o.Probes.Lacking)})
}
