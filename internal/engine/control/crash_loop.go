package control

import (
	"slices"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// One host's crashes hold a rollout, but revert no other host. They do revert that host, if it keeps crashing with
// new kernel code. An agent gives up a live patch by itself, but not a kernel or a module that has passed its checks.

// fallsBeforeUndo is how many boots without a sign of a crash precede the one that reverts a host. Each may have been a power cut.
const fallsBeforeUndo = 2

// crashLoop returns the change that a host has to undo after a crash, or nil. Of several suspects it undoes the
// newest, and the next only if it crashes again. That is a guess, so it is left to a host that crashes alone:
// where others crash too, it would take an innocent fix from them all.
func (t *turn) crashLoop(seen *inventory.HostStatus, h *state.Host, e state.CrashEvent) *state.CrashLoop {
	blamed := e.Blamed()
	undoIsDue := slices.ContainsFunc(blamed, func(id string) bool {
		return hasRevert(t.State.Rollout(id), seen.ID) || h.In(id).Phase == rollout.Reverting
	})
	othersCrash := slices.ContainsFunc(blamed, func(id string) bool { return crashedElsewhere(t.State.Rollout(id), seen.ID) })
	fleetDecides := len(blamed) > 1 && othersCrash
	if e.Outage != "" || undoIsDue || fleetDecides {
		return nil
	}
	for _, id := range blamed {
		r, place := t.State.Rollout(id), h.In(id)
		if !revertsByItself(r) || !place.Phase.Exposed() || !crashesAgain(r, h, e.Crash) {
			continue
		}
		if loop := t.kernelCodeToUndo(r, seen, h); loop != nil {
			return loop
		}
	}
	return nil
}

// crashedElsewhere reports whether a crash of another host counts against a rollout.
func crashedElsewhere(r *rollout.Rollout, id fleet.HostID) bool {
	return slices.ContainsFunc(r.Crashed[r.Pardoned:], func(c gate.Crash) bool { return c.Host != id })
}

// revertsByItself reports whether neither the policy nor an operator has ruled out a revert by the gate.
func revertsByItself(r *rollout.Rollout) bool {
	return r.Policy.Gate.OnRevert == policy.RevertRevert && r.Back.CalledOff == ""
}

// crashesAgain reports whether a crash repeats earlier ones since a host got a rollout's change. An oops and the panic that it causes are one.
func crashesAgain(r *rollout.Rollout, h *state.Host, c gate.Crash) bool {
	from, until := h.In(r.ID).Started, c.At.Add(-gate.HostQuiet)
	if c.Kind == wire.CrashUnorderedBoot {
		falls := slices.DeleteFunc(slices.Clone(h.Falls), func(at int64) bool { return at < from.Unix() || at > until.Unix() })
		return len(falls) >= fallsBeforeUndo
	}
	return c.Signed() && slices.ContainsFunc(r.Crashed[r.Pardoned:], func(earlier gate.Crash) bool {
		return earlier.Host == c.Host && earlier.At.After(from) && earlier.At.Before(until)
	})
}

// kernelCodeToUndo returns the kernel code that a host runs from a rollout and can undo, or nil.
func (t *turn) kernelCodeToUndo(r *rollout.Rollout, seen *inventory.HostStatus, h *state.Host) *state.CrashLoop {
	place := h.In(r.ID)
	if !changesKernel(t.State, h, place, &seen.Report) {
		return nil
	}
	if len(r.Sets) == 0 {
		hasWayBack := place.Act != nil && place.Act.Reversible() && t.State.Stands(h, place, &seen.Report)
		if !hasWayBack {
			return nil
		}
		return &state.CrashLoop{Rollout: r.ID}
	}
	code := h.KernelCodeOf(r)
	if len(code) == 0 || state.NewConflicts(t.State, r, code).Of(h).Later != "" {
		return nil
	}
	return &state.CrashLoop{Rollout: r.ID, Releases: code}
}

// undoIsMoot reports whether a host no longer has the action that it was to undo, or has left the fleet. Package undos end in the state.
func (t *turn) undoIsMoot(r *rollout.Rollout, id fleet.HostID) bool {
	if len(r.Sets) > 0 {
		return false
	}
	h, seen := t.State.Decided(id), t.Inventory.Host(id)
	if h == nil || seen == nil {
		return true
	}
	return !h.Phase.Acting() && !seen.Unheard && t.toRevert(r, seen, h) == nil
}
