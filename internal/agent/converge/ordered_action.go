package converge

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// OrderedAction is a reboot, replacement, restart or exchange of a module that was
// ordered, and was begun on this host.
type OrderedAction struct {
	Nonce  string      `json:"nonce"`
	Action wire.Action `json:"action"`
	Object string      `json:"object,omitempty"`
	Order  Order       `json:"order,omitzero"` // under which it was begun
	// Boot in which it was begun, "" on a machine that it made, and Began, the
	// CLOCK_BOOTTIME of that.
	Boot  string        `json:"boot,omitempty"`
	Began time.Duration `json:"began_ns,omitempty"`
	// From is the kernel that ran then. Beyond: begun beyond the limit, to go back to a kernel.
	From   *kernel.ID `json:"from,omitempty"`
	Beyond bool       `json:"beyond,omitempty"`
	// Run is that of the unit which a restart is to end.
	Run string `json:"run,omitempty"`
	// Done: carried out. Of what ends the boot another boot is the proof.
	Done bool `json:"done,omitempty"`
	// Failed says why it did not come to what was ordered, "" if it did or is under way.
	Failed string `json:"failed,omitempty"`
	// Symptom is zero unless health checks have failed.
	Symptom verdict.Symptom `json:"symptom,omitzero"`
	// Broke is what it has left broken on a host that was healthy. WasDown is set if an earlier action had done that.
	Broke   string `json:"broke,omitempty"`
	WasDown bool   `json:"was_down,omitempty"`
	// Again is set once a short reboot is being repeated through the firmware.
	Again bool `json:"again,omitempty"`
	// Words are the last of a kernel that crashed on its way up.
	Words string `json:"words,omitempty"`
	// Returning: this boot is about to end, to go back to From. Returned: it has.
	Returning bool `json:"returning,omitempty"`
	Returned  bool `json:"returned,omitempty"`
}

// open says that the action may still be under way.
func (a OrderedAction) open() bool { return !a.Done && a.Failed == "" }

// OrderedActions are what a journal knows of ordered actions.
type OrderedActions struct {
	OrderedAction *OrderedAction `json:"deed,omitempty"` // the newest
	ActionChecks  ActionChecks   `json:"action_checks,omitzero"`
	// Nonces that were acted on, oldest first. None is acted on again.
	Nonces        []string `json:"nonces,omitempty"`
	LastExecuted  string   `json:"did,omitempty"` // nonce of the last order whose action was carried out, or had nothing to do
	LastSatisfied string   `json:"met,omitempty"` // nonce of the last order after which the host was what it asked for
	// Floor is the generation that had this machine made; lower ones are refused.
	Floor uint64 `json:"floor,omitempty"`
}

// Turning is what afloat is doing about the host's place in rotation.
type Turning string

const (
	TurningNot Turning = ""    // nothing: if the host is out, somebody else took it out
	TurningOut Turning = "out" // afloat takes, or has taken, it out
	TurningIn  Turning = "in"  // afloat puts it back in
)

// Rotation is what a journal knows of the host's place in rotation.
type Rotation struct {
	Turning Turning `json:"turning,omitempty"`
	// Cold: disrupted since it left.
	Cold bool `json:"cold,omitempty"`
	// Entered is the CLOCK_BOOTTIME of this boot at which it came back cold, 0 for never.
	Entered time.Duration `json:"entered_ns,omitempty"`
}

// maxNonces is how many nonces a journal remembers. An older one cannot come
// back: its generation is long refused.
const maxNonces = 64

// foldBegun records the intent of an ordered action. It allows at most one per nonce.
func foldBegun(j Journal, r Record) (Journal, error) {
	switch {
	case r.Nonce == "" || r.Action == wire.ActionLive:
		return j, errors.New("the nonce or action is missing")
	case slices.Contains(j.Nonces, r.Nonce):
		return j, fmt.Errorf("nonce %s was already used", r.Nonce)
	}
	if r.Permit != nil {
		j.Permit = r.Permit
	}
	j.ActionChecks = ActionChecks{j.Desired.Checks, j.Desired.Reverting && !r.Checked || j.Desired.Repairs}
	j.Nonces = tail(append(slices.Clone(j.Nonces), r.Nonce), maxNonces)
	j.OrderedAction = &OrderedAction{Nonce: r.Nonce, Action: r.Action, Object: r.Object, Order: r.Order, Boot: r.Boot, Began: r.Uptime,
		From: r.From, Run: r.Run, Beyond: r.Beyond, WasDown: j.StillDown()}
	return j, nil
}

func foldActed(j Journal, r Record) (Journal, error) {
	if j.OrderedAction == nil || j.OrderedAction.Nonce != r.Nonce || !j.OrderedAction.open() || j.OrderedAction.Action.EndsBoot() && r.Reason == "" && !r.Soft {
		return j, fmt.Errorf("no action with nonce %s is in progress", r.Nonce)
	}
	if r.Reason != "" {
		return j.actionFailed(r.Reason), nil
	}
	return j.actionDone(), nil
}

func foldUnmet(j Journal, r Record) (Journal, error) {
	if j.OrderedAction == nil || j.OrderedAction.Nonce != r.Nonce || !j.OrderedAction.Done || r.Reason == "" {
		return j, fmt.Errorf("no completed action has nonce %s, or the reason is missing", r.Nonce)
	}
	if r.Again {
		last := *j.OrderedAction
		last.Again, last.Done, last.Words, last.Boot, last.Began = true, false, "", r.Boot, r.Uptime
		j.OrderedAction = &last
		return j, nil
	}
	j = j.actionFailed(r.Reason)
	j.OrderedAction.Broke, j.OrderedAction.Symptom = r.Broke, r.Symptom
	return j, nil
}

func foldReturning(j Journal, r Record) (Journal, error) {
	last := j.OrderedAction
	if last == nil || last.Nonce != r.Nonce || last.Failed == "" || last.Returning || last.Returned {
		return j, fmt.Errorf("no failed action with nonce %s needs a fallback", r.Nonce)
	}
	back := *last
	back.Returning = true
	j.OrderedAction = &back
	return j, nil
}

func foldEntering(j Journal, _ Record) (Journal, error) {
	if j.Turning != TurningOut {
		return j, errors.New("afloat did not drain the host")
	}
	j.Turning = TurningIn
	return j, nil
}

func foldEntered(j Journal, r Record) (Journal, error) {
	if j.Turning != TurningIn {
		return j, errors.New("afloat was not returning the host to rotation")
	}
	j.Turning = TurningNot
	if j.Cold {
		j.Cold, j.Entered = false, r.Uptime
	}
	return j, nil
}

// bootOrdered says whether the journal expects the present boot to end.
func (j Journal) bootOrdered() bool {
	if j.Update.Active() {
		return j.Update.Step == StepBooting
	}
	if j.vendorOpen() {
		return j.Vendor.Step == VendorBoot
	}
	return j.OrderedAction != nil && (j.OrderedAction.open() && j.OrderedAction.Action.EndsBoot() || j.OrderedAction.Returning)
}

// actionAfterBoot is what a new boot says about the newest ordered action: one that
// ends the boot was carried out, and any other was cut off. A boot in order restarts
// every unit.
func (j Journal) actionAfterBoot(r Record) Journal {
	j.Entered = 0
	switch {
	case r.Nonce != "" && j.Boot == "": // this machine was made on order
		j.Nonces, j.Floor = []string{r.Nonce}, r.Order.Generation
		j.OrderedAction = &OrderedAction{Nonce: r.Nonce, Action: wire.ActionReplace}
		j.Turning = TurningOut
		return j.actionDone()
	case j.Update != nil && j.OrderedAction != nil && j.Update.Nonce == j.OrderedAction.Nonce: // see updateAfterBoot
	case j.vendorOpen(): // see vendorAfterBoot
	case j.OrderedAction != nil && j.OrderedAction.Returning:
		last := *j.OrderedAction
		last.Returning, last.Returned = false, true
		j.OrderedAction = &last
	case j.bootOrdered():
		j = j.actionDone()
		if r.Crash != nil {
			j.OrderedAction.Words, _, _ = strings.Cut(r.Crash.Text, "\n")
		}
	case j.OrderedAction == nil || j.OrderedAction.Failed != "" || j.LastSatisfied == j.OrderedAction.Nonce:
	case !j.OrderedAction.Done && j.OrderedAction.Action.Kind().DoneByBoot && r.Clean:
		return j.actionDone()
	case !j.OrderedAction.Done:
		return j.actionFailed("the host went down during the action")
	case !r.Clean:
		return j.actionFailed("the host went down again before its health checks passed")
	}
	return j
}

func (j Journal) actionDone() Journal {
	last := *j.OrderedAction
	last.Done = true
	j.OrderedAction, j.LastExecuted, j.Cold = &last, last.Nonce, true
	return j
}

func (j Journal) actionFailed(reason string) Journal {
	last := *j.OrderedAction
	last.Failed = reason
	j.OrderedAction = &last
	return j
}
