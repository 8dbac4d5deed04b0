package view

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/tally"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/attention"
)

// Changed is a rollout's progress as the pages and the CLI display it.
type Changed struct {
	// Figure is Done and Total, as "3 of 5". Verb follows it, and Note has the other counts that are not zero.
	Figure, Verb, Note string
	Done, Total        int
	// Undo is set if the figures are those of a revert.
	Undo bool
	// Stages are the parts of the progress bar.
	Stages Counts
}

// ChangedBy returns a rollout's progress over the hosts that need the change. Once it is reverted,
// and while one of its updates is, that is the progress of the revert. Restarts stay done.
func ChangedBy(r api.Rollout) Changed {
	phases := CountsOf(r.Phases, 0)
	var acting []note
	for _, phase := range rollout.HostPhases() {
		if phase.Acting() {
			acting = append(acting, note{r.Phases[string(phase)], PhaseLabel(r, api.HostPhase(phase))})
		}
	}
	var c Changed
	if u := r.Undo; showsUndo(u) && !OnlyRestarts(r) {
		c = Changed{Verb: "reverted", Done: u.Done, Total: u.Total, Undo: true}
		c.Stages = Counts{Reverted: u.Done, Failed: u.Failed, Active: min(phases[Active], u.Total-u.Done-u.Failed)}
		c.Note = notes(append(acting, note{u.Offline, "offline"}, note{max(u.Failed, r.Failed), "failed"}, note{r.Crashed, "crashed"})...)
	} else {
		c.Verb = ChangedVerb(r)
		c.Done, c.Total = rollout.Counts{Have: r.Have, Of: r.Hosts, Unchanged: r.Unchanged}.Change() // older servers send no Change
		c.Stages = Counts{Soaking: min(phases[Soaking], c.Done), Active: phases[Active], Failed: r.Failed, Reverted: r.Reverted}
		c.Stages[Done] = c.Done - c.Stages[Soaking]
		c.Note = notes(slices.Concat([]note{{r.Unchanged, "unchanged"}}, acting, []note{{r.Failed, "failed"}, {r.Reverted, UndoVerb(r)}, {r.Crashed, "crashed"}})...)
	}
	c.Figure, c.Stages[Waiting] = Figure(c.Done, c.Total), max(0, c.Total-c.Stages.Total())
	return c
}

func showsUndo(u *api.RolloutUndo) bool {
	if u == nil || u.Total == 0 {
		return false
	}
	return u.Active || len(u.Packages) == 0
}

// ChangedVerb returns the word for a host that has the rollout's target.
func ChangedVerb(r api.Rollout) string {
	switch kind, _, _ := strings.Cut(r.Target, " "); kind {
	case "live":
		return "patched"
	case "cve":
		return "covered"
	}
	return "done"
}

// OnlyRestarts reports whether a rollout restarts services, which cannot be reverted.
func OnlyRestarts(r api.Rollout) bool {
	kind, _, _ := strings.Cut(r.Target, " ")
	return kind == string(wire.ActionRestart)
}

// UndoVerb returns the words for a host that a rollout's revert has finished with.
func UndoVerb(r api.Rollout) string {
	if OnlyRestarts(r) {
		return "left the rollout"
	}
	return "reverted"
}

// UndoText describes the revert of single updates, or a revert that is stopped. It returns "" if there was none.
func UndoText(r api.Rollout) string {
	u := r.Undo
	if u == nil || len(u.Packages) == 0 && u.Stop == "" {
		return ""
	}
	text := cmp.Or(humanize.List(u.Packages, 3, len(u.Packages)), "the whole rollout") + ": " + Figure(u.Done, u.Total) + " " + UndoVerb(r)
	if more := notes(note{u.Offline, "offline"}, note{u.Failed, "failed"}); more != "" {
		text += " (" + more + ")"
	}
	if u.Stop != "" {
		text += "; " + StopText(u)
	}
	return text
}

// StopText describes a revert that is paused, held or called off.
func StopText(u *api.RolloutUndo) string {
	separator := " "
	if u.Stop == tally.UndoHeld {
		separator = ", because "
	}
	return "the revert is " + strings.ReplaceAll(u.Stop, "-", " ") + separator + u.StopReason + "; " + attention.KeepText(u)
}

// PolicyState returns the word for the state of a stored policy.
func PolicyState(p api.StoredPolicy) string {
	if p.Queued {
		return "queued"
	}
	if p.RunState == "" && p.State == api.PolicyBlocked {
		return "cannot start"
	}
	return cmp.Or(string(p.RunState), p.State)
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
	text := string(x.State) + " at " + x.Finished.UTC().Format(time.RFC3339) + " with " + Figure(rollout.Counts{Have: x.Have, Of: x.Hosts, Unchanged: x.Unchanged}.Change())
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
