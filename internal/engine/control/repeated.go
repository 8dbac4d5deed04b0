package control

import (
	"fmt"
	"slices"

	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

// originalReverts aborts a complete rollout that changed no host when the rollout that had applied
// the same target to its hosts reverts. Left open, it would report those hosts as unpatched, and
// patch them all again without waves as soon as the target is allowed.
func (t *turn) originalReverts(r *rollout.Rollout) rollout.Change {
	if r.Phase != rollout.PhaseComplete || r.TakenAny() {
		return rollout.Change{}
	}
	for _, id := range t.State.RolloutIDs {
		original := t.State.Rollout(id)
		if original.Phase != rollout.PhaseReverting || !original.SameChange(r) {
			continue
		}
		// An operator who is limited to some hosts must not end a rollout for others.
		if !t.blocksTarget(original) && original.Policy.Select.String() != r.Policy.Select.String() {
			continue
		}
		if t.Index.Any(func(x *index.Host) bool {
			return x.Decided != nil && r.Policy.Select.Matches(x.Status.Labels) && x.Decided.In(id).Admitted()
		}) {
			return rollout.Change{Phase: rollout.PhaseAborted, Reason: fmt.Sprintf("this rollout changed no host, and rollout %s, which applied %s, was reverted", id, r.Policy.Target)}
		}
	}
	return rollout.Change{}
}

// blocksTarget reports whether the revert of r blocks its target in the whole fleet.
func (t *turn) blocksTarget(r *rollout.Rollout) bool {
	_, blocked := t.State.TargetReverted(r.Policy.Target)
	return blocked || slices.ContainsFunc(r.Bundles, func(d bundle.Digest) bool { return t.State.Reverted(d).Rollout != "" })
}
