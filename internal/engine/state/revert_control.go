package state

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// controlRevert pauses, resumes or calls off a revert, and reports whether the command also applies to the rollout itself.
// A resume does so only if one pause has stopped both, or if the revert has caused the rollout's hold.
func (s *State) controlRevert(r *rollout.Rollout, c Command, at time.Time) (both bool) {
	s.invalidatePlans()
	switch c.Verb {
	case Pause:
		r.PauseRevert(c.signature(), at)
		return r.Phase.CanGo(rollout.PhasePaused)
	case Resume:
		pausedTogether := r.Phase == rollout.PhasePaused && r.Back.Paused != "" && r.Since.Equal(r.Back.StoppedAt)
		heldByRevert := r.Phase.Open() && r.Hold.Rule == gate.RuleDown && len(r.DownByRevert) > 0
		r.ResumeRevert(at)
		return pausedTogether || heldByRevert
	}
	s.callOffUndos(r, c.Spares)
	r.CallOffRevert(c.signature(), at)
	s.freed(func(h *Host) bool { return h.In(r.ID).Admitted() })
	return r.Phase.CanGo(rollout.PhaseAborted)
}

// callOffUndos lets the hosts keep their updates that have not begun to undo them, except the spared ones.
// The blocks stay, and so do the tests of symptoms.
func (s *State) callOffUndos(r *rollout.Rollout, spared []packages.Release) {
	calledOff := func(release packages.Release) bool { return !slices.Contains(spared, release) }
	r.Withdrawn = without(r.Withdrawn, calledOff)
	for _, h := range s.hosts {
		if len(h.Withdrawn) > 0 {
			h.Withdrawn = without(h.Withdrawn, func(w Withdrawal) bool { return w.Rollout == r.ID && calledOff(w.Release) })
		}
	}
	for id := range maps.Clone(r.Undoing) {
		if h := s.hosts[id]; !h.Trouble.TestedIn(r.ID) && len(h.NamedUndos(r, id)) == 0 {
			dropUndo(r, id)
		}
	}
}

// NamedUndos returns the updates of a rollout that a host is to undo by name, or nil if it is to undo none or all.
func (h *Host) NamedUndos(r *rollout.Rollout, id fleet.HostID) []packages.Release {
	whole, queued := r.Undoing[id]
	if x := h.InstallOf(r.ID); queued && !whole && x != nil {
		return h.WithdrawnOf(r, x.Pick)
	}
	return nil
}

// followRevert notes the start and the result of a host's revert. act is the order that it had before the move.
func (m *updateMove) followRevert(id fleet.HostID, act *Act) {
	back := &m.r.Back
	if m.Canary {
		back.Canary = id
	}
	if m.To.Acting() || !act.WayBack {
		return
	}
	if back.Canary == id {
		back.Canary = ""
	}
	failed := m.To == rollout.Failed || m.Code == reason.RevertFailed || m.Persisted
	switch {
	case m.Broke && len(back.Broke) < maxBroken:
		back.Broke = append(slices.Clip(back.Broke), gate.Failure{Host: id, Reason: FirstLine(m.Reason)})
	case !m.Broke && !failed:
		var parts []rollout.Part
		for source := range strings.SplitSeq(act.Packages.Only, ",") {
			parts = append(parts, rollout.Part(source))
		}
		m.r.NoteReverted(rollout.RevertPass{Peers: act.Peers, Unchecked: act.Unchecked}, parts)
	}
}

// maxBroken bounds Back.Broke. Two entries stop any revert.
const maxBroken = 16

// AwaitsUndo reports whether any host has yet to undo updates of a rollout.
func (s *State) AwaitsUndo(r *rollout.Rollout) bool {
	for id := range r.Undoing {
		if !s.hosts[id].SkipsRevert(r) {
			return true
		}
	}
	return false
}

// dropOverwritten ends the reverts that a host no longer needs, because it has installed later versions of all their updates.
func (m *updateMove) dropOverwritten(id fleet.HostID, h *Host, installed []packages.Release) {
	for _, x := range h.Installs {
		r := m.s.rollouts[x.Rollout]
		whole, queued := r.Undoing[id]
		whole = whole || r.Phase == rollout.PhaseReverting
		if reverts := queued || whole; r == m.r || !reverts {
			continue
		}
		if m.rec.Version >= separateUndosVersion && h.FailedUndoIn(r) {
			x = h.forgetOverwritten(r, x, installed, whole)
		}
		due := h.WithdrawnOf(r, x.Pick)
		if whole {
			due = x.Pick.In(r.AllSets()).Releases()
		}
		if slices.ContainsFunc(due, func(release packages.Release) bool { return !hasSource(installed, release.Source()) }) {
			continue
		}
		dropUndo(r, id)
		if whole {
			x.Pick = ""
			h.setInstall(x)
		}
	}
}

// applyBlock blocks updates that no rollout can take back any more.
func (s *State) applyBlock(c Command, at time.Time) error {
	hosts, err := fleet.ParseSelector(c.Select)
	if err != nil {
		return err
	}
	bad := Bad{Rollout: c.Rollout, Reason: c.signature(), At: at}
	block := func(blocks blockTable, bad Bad) { blocks.blockUpdates(c.Releases, bad) }
	if !hosts.All() {
		s.blockOn(hosts, bad, block)
		return nil
	}
	block(s.fleetBlocks(), bad)
	s.disprove(func(_ *ProvenSet, e packages.Entry) bool { return slices.Contains(c.Releases, e.Release) })
	return nil
}
