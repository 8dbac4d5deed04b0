package state

import (
	"slices"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// separateUndosVersion is the first record version in which a host whose undo of some updates has failed still undoes the others.
const separateUndosVersion = 10

// FailedUndoIn reports whether a host has kept a change of a rollout after a failed revert. It tries that revert again only
// after an operator has released it, or to test a symptom. The host may be nil.
func (h *Host) FailedUndoIn(r *rollout.Rollout) bool {
	if h == nil || h.FailedRevert == nil {
		return false
	}
	return h.FailedRevert.Returned && h.FailedRevert.Rollout == r.ID && !h.Trouble.TestedIn(r.ID)
}

// SkipsRevert reports whether all that a host has left to revert in a rollout has failed there. The host may be nil.
func (h *Host) SkipsRevert(r *rollout.Rollout) bool {
	return h.FailedUndoIn(r) && len(h.UntriedUndos(r)) == 0
}

// UntriedUndos returns the reverted updates of a rollout that a host with a FailedRevert has, and has not failed to undo.
func (h *Host) UntriedUndos(r *rollout.Rollout) []packages.Release {
	x := h.InstallOf(r.ID)
	if x == nil {
		return nil
	}
	due := h.WithdrawnOf(r, x.Pick)
	if Undone(r) {
		due = x.Pick.In(r.AllSets()).Releases()
	}
	return without(due, func(release packages.Release) bool { return slices.Contains(h.FailedRevert.Sources, release.Source()) })
}

// forgetOverwritten takes the reverted updates from an install that later versions have replaced. Their failed undo
// is forgotten, so they would otherwise count as untried. whole is set if all updates of the install are reverted.
func (h *Host) forgetOverwritten(r *rollout.Rollout, x Install, installed []packages.Release, whole bool) Install {
	x.Pick = one(x.Pick.In(r.AllSets()).Without(func(e packages.Entry) bool {
		reverted := whole || h.Withdraws(r, e.Release)
		return reverted && hasSource(installed, e.Release.Source())
	}))
	h.setInstall(x)
	return x
}
