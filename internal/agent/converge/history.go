package converge

import (
	"cmp"

	"github.com/afloat-project/afloat/internal/model/changes"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// LastAction describes the newest ordered action for the host's history.
func (j *Journal) LastAction() changes.Action {
	last := j.OrderedAction
	if last == nil || IsLocal(last.Nonce) { // a local run keeps its own record
		return changes.Action{}
	}
	a := changes.Action{Nonce: last.Nonce, Kind: last.Action, Object: last.Object, Active: last.open() || last.Returning, Done: last.Done, Failure: last.Failed}
	switch u, v := j.Update, j.Vendor; {
	case u != nil && u.Nonce == a.Nonce:
		a.Active, a.Booting, a.Restarted, a.Downtime = u.Active(), u.Step == StepBooting, u.Restarted(), u.Downtime
		a.Revert, a.Failure = u.Undo, cmp.Or(a.Failure, u.Cause)
	case v != nil && v.Nonce == a.Nonce:
		a.Active = v.Step != VendorWatch && v.Step != VendorKeep && v.Step != VendorDone
		a.Revert, a.Failure = v.Order.Undo, cmp.Or(a.Failure, v.Cause)
	case last.Done && a.Kind == wire.ActionRestart:
		a.Restarted = []string{last.Object}
	case last.Done && a.Kind == wire.ActionServices:
		a.Restarted = UnitsOf(last.Run)
	}
	return a
}
