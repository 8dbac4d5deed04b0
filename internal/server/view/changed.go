package view

import (
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/tally"
)

// Changed is a rollout's progress as the pages and the CLI display it.
type Changed struct {
	// Figure is "3 of 5". Note has the other counts that are not zero.
	Figure, Note string
	// Stages are the parts of the progress bar.
	Stages Counts
}

// ChangedBy returns a rollout's progress.
func ChangedBy(r api.Rollout) Changed {
	phases := CountsOf(r.Phases, 0)
	c := Counts{Soaking: min(phases[Soaking], r.Have), Active: phases[Active], Failed: r.Failed, Reverted: r.Reverted}
	c[Done] = r.Have - c[Soaking]
	c[Waiting] = max(0, r.Hosts-c.Total())
	all := []note{{r.Unchanged, "unchanged"}}
	for _, phase := range rollout.HostPhases() {
		if phase.Acting() {
			all = append(all, note{r.Phases[string(phase)], PhaseLabel(r, api.HostPhase(phase))})
		}
	}
	all = append(all, note{r.Failed, "failed"}, note{r.Reverted, "reverted"}, note{r.Crashed, "crashed"})
	return Changed{Figure(r.Have, r.Hosts), notes(all...), c}
}

// Figure returns "3 of 5".
func Figure(n, of int) string { return humanize.Thousands(n) + " of " + humanize.Thousands(of) }

// CoverageNote accounts for the hosts of a coverage that do not simply have the change.
func CoverageNote(c api.RolloutCoverage) string {
	return notes(note{c.Newer, "by a newer change"}, note{c.Offline, "offline"}, note{c.Hosts - c.Covered - c.Offline, "without the change"})
}

// EarlierResult describes the result of a rollout whose state has changed since it
// finished. It returns "" for other rollouts.
func EarlierResult(r api.Rollout) string {
	x := r.Result
	if x == nil || x.State == r.State {
		return ""
	}
	text := string(x.State) + " at " + x.Finished.UTC().Format(time.RFC3339) + " with " + Figure(x.Have, x.Hosts)
	if more := notes(note{x.Failed, "failed"}, note{x.Crashed, "crashed"}); more != "" {
		text += " (" + more + ")"
	}
	return text
}

type note struct {
	hosts int
	text  string
}

func notes(all ...note) string {
	var parts []string
	for _, n := range all {
		if n.hosts > 0 {
			parts = append(parts, humanize.Thousands(n.hosts)+" "+n.text)
		}
	}
	return strings.Join(parts, ", ")
}

// ResultOf converts a rollout's result, which may be nil.
func ResultOf(x *rollout.Result) *api.RolloutResult {
	if x == nil {
		return nil
	}
	return &api.RolloutResult{State: api.RolloutState(x.State), Finished: x.At, Hosts: x.Of, Have: x.Have, Unchanged: x.Unchanged, Failed: x.Failed, Reverted: x.Reverted, Crashed: x.Crashed}
}

// CoverageOf converts a rollout's coverage, which may be nil.
func CoverageOf(c *tally.Tally) *api.RolloutCoverage {
	if c == nil {
		return nil
	}
	return &api.RolloutCoverage{Hosts: c.Of, Covered: c.Have, Newer: c.Newer, Offline: c.Offline, Lacks: Lacks(c.Lacks)}
}

// Lacks converts the reasons why hosts lack a rollout's target.
func Lacks(all []tally.Lack) (out []api.MissingHosts) {
	for _, l := range all {
		out = append(out, api.MissingHosts{Reason: l.Reason, Code: string(l.Code), N: l.N, Hosts: HostIDs(l.Hosts)})
	}
	return out
}
