package state

import (
	"slices"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// CrashLoop is kernel code that one host undoes, because it keeps crashing with it. Other hosts keep it.
type CrashLoop struct {
	Rollout string `json:"rollout"`
	// Releases are the updates that have the code. They are nil unless the rollout updates packages.
	Releases []packages.Release `json:"releases,omitempty"`
}

// KeptCrashing is the reason of a host that undoes a CrashLoop.
const KeptCrashing = "the host kept crashing with this change"

// KernelCodeOf returns the updates with a kernel or a module that a host has from a rollout.
func (h *Host) KernelCodeOf(r *rollout.Rollout) []packages.Release {
	x := h.InstallOf(r.ID)
	if x == nil {
		return nil
	}
	return kernelCode(r, x.Pick.In(r.AllSets()).Releases())
}

// undoCrashLoop queues the host's undo. Its updates are no claim for the fleet, because the gate counts the crashes.
// As after a failed boot, the host tries them again only after an operator has released it.
func (s *State) undoCrashLoop(id fleet.HostID, loop *CrashLoop, rec Record) error {
	return s.with(loop.Rollout, func(r *rollout.Rollout) error {
		h := s.host(id)
		s.orderUndo(r, id, len(loop.Releases) == 0)
		s.invalidatePlans()
		if len(loop.Releases) == 0 {
			return nil
		}
		for _, release := range loop.Releases {
			h.Withdrawn = append(slices.Clip(h.Withdrawn), Withdrawal{r.ID, release})
		}
		f := rollout.Finding{Releases: loop.Releases, Code: reason.PackageSuspected, Detail: KeptCrashing, Peers: h.InstallOf(r.ID).Peers, Seen: rec.At, Late: true,
			Evidence: verdict.Evidence{Symptom: verdict.Symptom{Code: verdict.BootFailed}, Failures: 1, Isolated: len(loop.Releases) == 1}}
		s.noteFindings(r, id, &Outcome{Findings: []rollout.Finding{f}}, rec)
		return nil
	})
}
