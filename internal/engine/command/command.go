package command

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/nearest"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
)

// Do turns a command into a record; it changes nothing. The record's Command
// names the rollout. Errors are *RefusedError, or *policy.Error with the place.
func Do(s *state.State, v *inventory.Inventory, c state.Command, now time.Time) (state.Record, error) {
	rec, err := Preview(s, v, c, now)
	if err == nil {
		rec.Command.Scopes = scopes(s, v, rec.Command, rec.At)
	}
	return rec, err
}

// Preview is Do without the scopes of the rollouts that end, which take a pass over all hosts. Its record must not be stored.
func Preview(s *state.State, v *inventory.Inventory, c state.Command, now time.Time) (state.Record, error) {
	limit := state.MaxSaid
	if c.Acceptance != nil {
		limit = state.MaxAcceptanceText
	}
	if len(c.Reason) > limit {
		return state.Record{}, refuse(reason.InvalidRequest, c.Verb, "", "the reason is too long: %d bytes (limit: %d)", len(c.Reason), limit)
	}
	c.By = state.Clip(c.By, state.MaxClaim)
	refused := check(s, v, &c, now)
	if err := cmp.Or(refused, CheckReason(c.Verb, c.Reason)); err != nil {
		return state.Record{}, err
	}
	rec := s.NextRecord(now)
	if c.Verb == state.Policy {
		if err := checkStanding(s, v, &c, rec.At); err != nil {
			return state.Record{}, err
		}
	}
	if c.Verb == state.RefreshLists {
		if err := checkRefresh(s, v, &c.Refresh, rec.At); err != nil {
			return state.Record{}, err
		}
	}
	if c.Verb == state.Accept || c.Verb == state.WithdrawAcceptance {
		if err := checkAcceptance(s, &c, rec.At); err != nil {
			return state.Record{}, err
		}
	}
	if r := s.Rollout(c.Rollout); c.Verb == state.Revert && state.RevertExpired(r, rec.At) {
		if err := blockInstead(r, &c); err != nil {
			return state.Record{}, err
		}
	}
	if c.Verb == state.Start {
		if err := Freeze(s, v, &c, rec.At); err != nil {
			return state.Record{}, err
		}
	}
	if err := checkSecondPerson(s, v, &c, rec.At); err != nil {
		return state.Record{}, err
	}
	rec.Command = &c
	return rec, nil
}

func check(s *state.State, v *inventory.Inventory, c *state.Command, now time.Time) error {
	switch c.Verb {
	case state.Start:
		return checkStart(s, v, c, now)
	case state.Policy:
		return nil // see checkStanding
	case state.Accept, state.WithdrawAcceptance:
		return nil // see checkAcceptance
	case state.RefreshLists:
		return nil // see checkRefresh
	case state.OpenApproval, state.CloseApproval:
		return nil // see checkSecondPerson
	case state.Release:
		return checkRelease(s, c)
	case state.Allow:
		return checkAllow(s, v, c)
	case state.Block:
		return nil // the plan of an undo has chosen the updates
	}
	r := s.Rollout(c.Rollout)
	if r == nil {
		return unknownRollout(s, c.Verb, c.Rollout)
	}
	if c.Verb == state.Promote {
		return checkPromote(r)
	}
	if c.Verb == state.Revert && len(c.Packages) > 0 {
		if err := namePackages(s, v, r, c); err != nil || len(c.Releases) > 0 {
			return err
		}
	}
	stopped := eligible.RevertStopped(s, v, r)
	c.OfRevert = !c.KeepsRevert && ControlsRevert(c.Verb, r, stopped)
	if c.OfRevert {
		c.Spares = finishedUndos(s, v, r, c.Verb)
		return nil
	}
	if c.Verb == state.Pause && r.Phase == rollout.PhaseReverting && r.Back.Paused != "" {
		return refuse(reason.InvalidState, c.Verb, AboutPhase, "the revert of rollout %s is paused already", r.ID)
	}
	c.Passes = state.Clip(passes(v, r, c.Verb), state.MaxSaid)
	return withRevertOutcome(checkPhase(s, v, r, c), c.Verb, r, stopped)
}

// checkPhase refuses a command for the rollout itself that its phase does not allow.
func checkPhase(s *state.State, v *inventory.Inventory, r *rollout.Rollout, c *state.Command) error {
	to, ok := c.Verb.Phase()
	switch {
	case !ok:
		return refuse(reason.InvalidRequest, c.Verb, AboutPhase, "unknown command")
	case c.Verb == state.Resume && (r.StoppedBy == state.SecondPerson || r.Hold.Rule == state.SecondPerson) && r.Person == c.Person:
		return refuse(reason.ApprovalRequired, c.Verb, AboutPhase, "%s", cmp.Or(r.Hold.Text, r.Reason))
	case c.Verb == state.Revert && r.Phase.CanGo(to):
		return cmp.Or(checkRevert(s, v, r), checkUndo(s, v, r, nil))
	case Possible(c.Verb, r.Phase, r.Hold.Rule != ""):
		return nil
	case r.Phase == rollout.PhaseComplete: // its state may be incomplete
		return refuse(reason.InvalidState, c.Verb, AboutPhase, "rollout %s has finished, and is not paused or held", r.ID)
	case r.Phase == to:
		return refuse(reason.InvalidState, c.Verb, AboutPhase, "rollout %s is already %s", r.ID, r.Phase)
	case c.Verb == state.Resume:
		return refuse(reason.InvalidState, c.Verb, AboutPhase, "rollout %s is %s, not paused or held", r.ID, r.Phase)
	}
	return refuse(reason.InvalidState, c.Verb, AboutPhase, "rollout %s is %s", r.ID, r.Phase)
}

// Possible says whether that can be done to a rollout in the phase. One that is held can go on like one that is paused.
func Possible(v state.Verb, phase rollout.Phase, held bool) bool {
	if v == state.Resume {
		return phase == rollout.PhasePaused || phase.Open() && held
	}
	to, ok := v.Phase()
	return ok && phase.CanGo(to)
}

// RefusedError is a command that was understood and turned down.
type RefusedError struct {
	Code    reason.Code
	Verb    state.Verb
	Subject Subject
	Reason  string
	// Hint is what to do about it, "" where the subject says enough.
	Hint string
	// Rival is the rollout that is in the way, "" for none.
	Rival string
	// Cause is why there is nothing to do, if that is not simply because the hosts are up to date.
	// It is reason.ShardUnavailable if the start has to wait for other shards.
	Cause reason.Code
}

// Subject is what a refused command failed on: what the caller looks at next.
type Subject string

// The subjects of refusals.
const (
	AboutID      Subject = "id"      // there is no such rollout
	AboutPhase   Subject = "phase"   // the rollout's phase does not allow it
	AboutTarget  Subject = "target"  // the policy's target cannot be done
	AboutRival   Subject = "rival"   // another rollout has the same target
	AboutHost    Subject = "host"    // it does not apply to that host
	AboutMissing Subject = "missing" // the catalog has nothing of that name
	AboutBudget  Subject = "budget"  // a budget bounds no host
	AboutBundles Subject = "bundles" // no bundle of that name may be used
)

func (e *RefusedError) Error() string {
	what := "rollout"
	switch e.Verb {
	case state.Policy, state.OpenApproval, state.CloseApproval:
		return e.Reason
	case state.RefreshLists:
		what = "package lists"
	case state.Accept:
		what = "missing fix"
	case state.WithdrawAcceptance:
		return "cannot withdraw acceptance: " + e.Reason
	case state.Release:
		what = "host"
	case state.Allow:
		return "cannot unblock: " + e.Reason
	case state.Withdraw:
		what = "bundle"
	}
	return fmt.Sprintf("cannot %s %s: %s", e.Verb, what, e.Reason)
}

func refuse(code reason.Code, v state.Verb, s Subject, format string, args ...any) error {
	return &RefusedError{Code: code, Verb: v, Subject: s, Reason: fmt.Sprintf(format, args...)}
}

// unknownRollout refuses a command about a rollout that is not there.
func unknownRollout(s *state.State, v state.Verb, id string) error {
	if n, err := strconv.Atoi(strings.TrimPrefix(id, "r")); err == nil && n > 0 && n <= s.Begun {
		return refuse(reason.InvalidState, v, AboutPhase, "rollout %s is retired: no host has its changes any more", id)
	}
	return &RefusedError{Code: reason.NotFound, Verb: v, Subject: AboutID, Reason: fmt.Sprintf("rollout %q not found", id), Hint: nearest.DidYouMean(id, s.RolloutIDs)}
}
