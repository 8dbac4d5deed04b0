package state

import (
	"slices"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// maxFallbacks is how many earlier live patches a host can return to. Each keeps its bundle and its
// rollout on the server.
const maxFallbacks = 2

// Fallback orders a host to replace a reverted live patch by an earlier one. The host keeps its place in
// the rollout that has taken it since.
type Fallback struct {
	Host fleet.HostID  `json:"host"`
	Live bundle.Digest `json:"live"`
}

func (s *State) applyFallback(f Fallback, r Record) error {
	h := s.host(f.Host)
	s.noteUnloaded(h, r)
	h.Generation++
	h.returnTo(f.Live)
	h.Live, h.Prev = f.Live, f.Live
	s.dropCarriedPatch(h, true, r.Version)
	return nil
}

// Fallbacks returns the live patches that a host may return to, newest first. They may be blocked by now,
// or be for another kernel.
func (s *State) Fallbacks(h *Host) []bundle.Digest {
	all := append([]bundle.Digest{h.Prev}, h.Older...)
	// Snapshots of earlier releases lack Older, but may name the rollout of the patch before.
	mayLackOlder := len(h.Older) == 0 && h.Prev != ""
	if mayLackOlder && h.Kept != nil && h.Before != nil {
		if r := s.rollouts[h.Before.Rollout]; r.Phase == rollout.PhaseComplete {
			all = append(all, r.Bundles...)
		}
	}
	return all
}

// FallingBack reports whether a host may have read the order of a Fallback, and no rollout waits for the outcome.
func (h *Host) FallingBack(r *wire.Report) bool {
	ordered := h.Live != "" && h.Live == h.Prev
	awaitedByRollout := h.Phase.Acting() || h.RevertFailed()
	return ordered && r.Generation >= h.Generation && !awaitedByRollout
}

// keepFallback remembers the value that Prev had before an order to run live.
func (h *Host) keepFallback(was, live bundle.Digest) {
	if h.Live == "" {
		h.Older = nil
		return
	}
	room := maxFallbacks
	if h.Prev != live && h.Prev != "" {
		room--
	}
	remembered := was == h.Prev || was == live || slices.Contains(h.Older, was)
	if was != "" && !remembered {
		h.Older = append([]bundle.Digest{was}, h.Older...)
	}
	h.Older = h.Older[:min(len(h.Older), room)]
}

// returnTo forgets the fallbacks that are newer than the live patch to which a host returns.
func (h *Host) returnTo(live bundle.Digest) {
	if i := slices.Index(h.Older, live); i >= 0 {
		h.Prev, h.Older = live, append([]bundle.Digest(nil), h.Older[i+1:]...)
	}
}
