package view

import (
	"slices"
	"strings"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/needs"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// The functions in this file apply the engine's and the model's rules to API documents, for the
// CLI and the web UI.

// ReportedPhase returns the display name of the phase that a host reports, or "" if it has no report.
func ReportedPhase(h api.Host) string {
	if h.Report == nil {
		return ""
	}
	return label(string(h.Report.Phase), h.PhaseLabel, wire.Action(h.Action).Kind())
}

// ExplainedPhase returns the display name of a host's phase in its rollout. As on the rollout's page,
// a host has failed if one of its updates has, even if it has kept the others.
func ExplainedPhase(e api.Explanation) string {
	failed := slices.ContainsFunc(e.Needs, func(n api.Need) bool {
		return n.Rollout == e.Rollout && needs.KindOf(reason.Code(n.Code)) == needs.Failed
	})
	if failed && e.Rollout != "" && !rollout.HostPhase(e.Phase).Acting() {
		return string(api.HostFailed)
	}
	return label(string(e.Phase), e.Host.PhaseLabel, wire.Action(e.Host.Action).Kind())
}

// PhaseLabel returns the display name of a phase of a rollout's hosts.
func PhaseLabel(r api.Rollout, phase api.HostPhase) string {
	action, _, _ := strings.Cut(r.Target, " ")
	return label(string(phase), r.ActionLabel, wire.KindByKey(action))
}

// label prefers the server's name for the main step of an action. Earlier servers send none.
func label(phase, sent string, kind *wire.ActionKind) string {
	if phase == string(api.HostRebooting) && sent != "" {
		return sent
	}
	return kind.PhaseLabel(phase)
}

// PhaseCounts returns a rollout's or a wave's host counts by display name.
func PhaseCounts(r api.Rollout, counts map[string]int) map[string]int {
	out := make(map[string]int, len(counts))
	for phase, n := range counts {
		out[PhaseLabel(r, api.HostPhase(phase))] += n
	}
	return out
}

// Harmed reports whether a host's kernel has had a fault since it booted.
func Harmed(r api.Report) bool {
	crashes := each(r.Crashes, func(c api.Crash) wire.Crash { return wire.Crash{Kind: wire.CrashKind(c.Kind), Boot: c.Boot} })
	return gate.Harmed(wire.Report{Boot: r.Boot, Crashes: crashes})
}

// CVEGroups returns host groups in the form that package cve evaluates.
func CVEGroups(groups []api.HostGroup) []cve.Group {
	return each(groups, func(g api.HostGroup) cve.Group {
		return cve.Group{Kernel: kernel.ID(g.Kernel), Names: g.Hosts, Host: cveHost(wire.Modules(g.Modules), g.Live, g.Shielded)}
	})
}
