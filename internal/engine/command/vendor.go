package command

import (
	"fmt"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
)

// checkVendor refuses a rollout of a vendor's live patches that would change no host.
func checkVendor(s *state.State, v *inventory.Inventory, p *policy.Policy, now time.Time) error {
	e := &RefusedError{Code: reason.NothingToDo, Verb: state.Start, Hint: `run "afloat host explain HOST" to see what a host reports`}
	switch w := Pending(s, v, p, now); {
	case w.Ready > 0:
		return nil
	case w.Reverted != nil:
		e.Cause = reason.PackageBlocked
		e.Reason, e.Hint = "nothing to apply: "+w.Reverted.Reason, "this ends when "+w.Reverted.Frees
	case w.Blocked > 0:
		e.Code, e.Reason = reason.TargetUnavailable, "no selected host can take a new level; first reason: "+w.Blocker.Reason
	default:
		e.Reason = fmt.Sprintf("nothing to apply: no selected host needs the change %q", p.Target)
	}
	return e
}

// awaitsVendor reports whether a host only waits for the vendor to replace a reverted level.
func awaitsVendor(p *policy.Policy, b *eligible.Blocker) bool {
	return p.Target.Action == policy.Vendor && b != nil && b.Kind == eligible.KindBad
}
