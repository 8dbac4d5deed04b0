package converge

import (
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/model/bundle"
)

// UnpatchedInterval is the time in which no live patch protects the host: one was
// taken off to make way for another, which is not applied yet.
type UnpatchedInterval struct {
	Order  Order         `json:"order"`
	Digest bundle.Digest `json:"digest"` // of the coming one
	// Since is the CLOCK_BOOTTIME from which on tasks run unpatched.
	Since time.Duration `json:"since_ns"`
}

// madeWay says that the earlier live patch was already taken off for this target.
func (t *turn) madeWay() bool {
	gap := t.j.UnpatchedInterval
	return gap != nil && gap.Order == t.order && gap.Digest == t.target
}

// makeWay takes off what the target cannot replace in one step. It is the last
// check before a load: from here until the target is applied, tasks run unpatched.
func (t *turn) makeWay() bool {
	m := t.o.Bundles[t.target].Manifest
	for _, patch := range slices.Backward(t.j.Loaded) {
		why := patch.Trail.Hinders(m)
		if patch.Removing || why == "" {
			continue
		}
		t.takeOff(patch)
		t.out.Record.For, t.out.Record.Permit = t.target, t.permitToUse()
		t.out.Phase = t.cleanPhase()
		t.out.Reason = fmt.Sprintf("disabling %s first, because %s cannot replace it atomically: %s", patch.Module, m.Name, why)
		return true
	}
	return false
}
