package api

import (
	"strings"

	"github.com/afloat-project/afloat/internal/engine/rollout"
)

// PhaseLabel returns the phase that the host reports, as people read it.
func (h Host) PhaseLabel() string {
	if h.Report == nil {
		return ""
	}
	return rollout.HostPhase(h.Report.Phase).Label(string(h.Action))
}

// PhaseLabel returns the host's phase in its rollout, as people read it.
func (e Explanation) PhaseLabel() string {
	return rollout.HostPhase(e.Phase).Label(string(e.Host.Action))
}

// Label returns a phase of the rollout's hosts as people read it.
func (r Rollout) Label(phase string) string {
	action, _, _ := strings.Cut(r.Target, " ")
	return rollout.HostPhase(phase).Label(action)
}

// Labelled returns counts by phase with the phases as people read them.
func (r Rollout) Labelled(counts map[string]int) map[string]int {
	out := make(map[string]int, len(counts))
	for phase, n := range counts {
		out[r.Label(phase)] += n
	}
	return out
}

// Over reports whether the rollout was aborted or reverted. Its counts are history then.
func (r Rollout) Over() bool { return rollout.Phase(r.State).Over() }
