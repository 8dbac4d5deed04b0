package state

import (
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// endUndo applies the end of a host's undo, and counts it if an operator had named its updates.
func (m *updateMove) endUndo(id fleet.HostID, h *Host) {
	x, count := h.InstallOf(m.r.ID), &m.r.Undo
	named := x != nil && count.Concerns(m.releasesOf(x.Pick))
	m.undone(id, h)
	_, queued := m.r.Undoing[id]
	skipsIt := m.rec.Version >= separateUndosVersion && h.SkipsRevert(m.r)
	again := queued && !skipsIt
	stays := m.Outcome != nil && count.Concerns(m.Outcome.Stays)
	failed := stays || m.Broke || m.revertFailed()
	goesOn := again && !m.Broke // a further undo is queued, and counts when it ends
	if !named || goesOn || m.Gone {
		return
	}
	if failed {
		count.Failed++
	} else {
		count.Done++
	}
}

// revertFailed reports whether the undo that the move ends has failed.
func (m *updateMove) revertFailed() bool {
	return m.To == rollout.Failed || m.Code == reason.RevertFailed
}

// uncountFailedUndo takes a host from the failures if its release makes it try the undo again. It counts when that ends.
func (s *State) uncountFailedUndo(id fleet.HostID, h *Host) {
	if h.FailedRevert == nil {
		return
	}
	r := s.rollouts[h.FailedRevert.Rollout]
	if r == nil {
		return
	}
	_, queued := r.Undoing[id]
	if queued && h.SkipsRevert(r) {
		r.Undo.Failed = max(0, r.Undo.Failed-1)
	}
}
