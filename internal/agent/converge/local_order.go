package converge

import (
	"errors"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/model/wire"
)

// A local order is an update, an undo or a reboot that the host gives itself. It takes the place of
// the server's order in Journal.Desired, under the same generation, so that it runs through the same
// steps. Only one process, the runner, takes those steps. A daemon meanwhile keeps its live patch,
// and accepts no order. Afterwards the server's order and its result are as they were.

// The journal is compacted after each of these records, so that older agents can still read it.
const (
	RecordLocalOrder RecordKind = "local-order" // Desired has the order, Nonce its ID, and Clean is LocalOrder.Unchecked
	RecordLocalEnd   RecordKind = "local-end"
)

// LocalPrefix starts the ID of a local order, which is also its nonce.
const LocalPrefix = "local-"

// IsLocal reports whether a nonce is that of a local order.
func IsLocal(nonce string) bool { return strings.HasPrefix(nonce, LocalPrefix) }

// LocalOrder is the local order in progress, with the state that it has suspended.
// One without an action only returns the host to rotation.
type LocalOrder struct {
	ID string `json:"id"`
	// Unchecked returns the host to rotation without health checks.
	Unchecked bool           `json:"unchecked,omitempty"`
	Desired   wire.Desired   `json:"desired"`
	Actions   OrderedActions `json:"actions"`
	Update    *Update        `json:"update,omitempty"`
	Plan      *Plan          `json:"plan,omitempty"`
}

// ErrServerAction means that a local order has to wait for an action that the server has ordered.
var ErrServerAction = errors.New("the host is drained or busy for an order of the server")

// Acting reports whether an action has begun and has no result yet.
func (j *Journal) Acting() bool {
	last := j.OrderedAction
	actionOpen := last != nil && (last.open() || last.Returning)
	return actionOpen || j.Update.Active()
}

// AwaitsBoot reports whether the action in progress continues after a reboot.
func (j *Journal) AwaitsBoot() bool { return j.bootOrdered() }

// BusyForServer reports whether an order of the server rules out a local one.
func (j *Journal) BusyForServer() bool {
	if j.LocalOrder != nil || j.Desired.Generation == 0 {
		return false
	}
	ownDrain := j.OrderedAction != nil && IsLocal(j.OrderedAction.Nonce)
	foreignDrain := j.Turning != TurningNot && !ownDrain
	return j.Acting() || j.Desired.Out || foreignDrain
}

func foldLocalOrder(j Journal, r Record) (Journal, error) {
	switch {
	case r.Desired == nil || !IsLocal(r.Nonce):
		return j, errors.New("the order or its ID is missing")
	case j.BusyForServer():
		return j, ErrServerAction
	case j.Acting():
		return j, errors.New("another action is in progress")
	}
	local := LocalOrder{Desired: j.Desired, Actions: j.OrderedActions, Update: j.Update, Plan: j.Plan}
	if j.LocalOrder != nil {
		local = *j.LocalOrder
	}
	local.ID, local.Unchecked = r.Nonce, r.Clean
	d, old := *r.Desired, &local.Desired
	d.Epoch, d.Generation, d.Mode, d.Live, d.Lift, d.Withdrawn = old.Epoch, old.Generation, old.Mode, old.Live, old.Lift, old.Withdrawn
	j.LocalOrder, j.Desired, j.Ordered = &local, d, j.StartTimes.Before+r.Uptime
	return j, nil
}

func foldLocalEnd(j Journal, _ Record) (Journal, error) {
	if j.LocalOrder == nil || j.Acting() {
		return j, errors.New("no local order has ended")
	}
	next := j.WithoutLocalOrder()
	switch last := next.OrderedAction; {
	case j.Turning != TurningNot: // the checks of the failed action decide when the host may return
		next.OrderedAction, next.ActionChecks, next.Update, next.Plan = j.OrderedAction, j.ActionChecks, j.Update, j.Plan
	case last != nil && IsLocal(last.Nonce): // it has returned since
		next.OrderedAction, next.ActionChecks, next.Update, next.Plan = nil, ActionChecks{}, nil, nil
	case next.Update != nil && next.Update.Step == StepWatch: // its baseline is gone
		next.Update = new(next.Update.to(StepDone))
	}
	return next, nil
}

// WithoutLocalOrder returns the journal with the server's order and its result in place of a local one's.
func (j Journal) WithoutLocalOrder() Journal {
	if l := j.LocalOrder; l != nil {
		j.LocalOrder, j.Desired, j.OrderedActions, j.Update, j.Plan = nil, l.Desired, l.Actions, l.Update, l.Plan
	}
	return j
}

func anyStep(steps ...func() bool) bool {
	return slices.ContainsFunc(steps, func(step func() bool) bool { return step() })
}

// runLocalOrder is Next for the runner. Its Order is zero, so that it shares no Ending with a live patch.
func (t *turn) runLocalOrder() Action {
	t.order, t.target = Order{}, ""
	switch {
	case anyStep(t.unknown, t.boot):
	case t.j.LocalOrder == nil:
		t.rest(wire.PhaseIdle, 0, "")
	case !anyStep(t.watched, t.entered, t.updating, t.goBack, t.ordered, t.backFromLocalOrder):
		t.rest(wire.PhaseApplied, 0, "")
	}
	if t.out.Acts() && t.o.Stopped {
		t.rest(wire.PhaseWaiting, 0, "the host's stop file exists")
	}
	return t.out
}

func (t *turn) backFromLocalOrder() bool {
	d := &t.j.Desired
	open := d.Action != wire.ActionLive && t.j.LastSatisfied != d.Nonce
	if !t.j.LocalOrder.Unchecked && t.verify(open) {
		return true
	}
	return t.commit(open) || t.enter(open) || t.reach(open)
}

// besideLocalOrder is Next for all but the runner.
func (t *turn) besideLocalOrder() Action {
	if anyStep(t.unknown, t.boot) {
		return t.out
	}
	t.j = new(t.j.WithoutLocalOrder())
	if anyStep(t.unfinishedLoad, t.vanished, t.transitionOver, t.proven) {
		return t.out
	}
	if t.rest(wire.PhaseIdle, 0, ""); !t.clean() && t.order != (Order{}) {
		t.live()
	}
	t.allow()
	checks := t.out.Kind == Check // the local order may have stopped what they test
	if !t.o.ByHand && (t.out.Kind == Wait || checks) {
		t.rest(wire.PhaseWaiting, t.out.After, "a local update is in progress")
	}
	return t.out
}
