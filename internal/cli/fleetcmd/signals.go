package fleetcmd

import (
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/server/view"
)

// seenLines say what was seen to work after a rollout's updates, and which restarted services nothing checked.
func seenLines(r api.Rollout, verbose bool) (lines []string) {
	const mostNames = 8
	for _, row := range view.SeenRows(r.Seen) {
		if !verbose && len(row.Units) > mostNames {
			row.Units = []string{humanize.List(row.Units, mostNames, len(row.Units))}
		}
		lines = append(lines, row.String())
	}
	var advice []string
	if r.Seen != nil && len(r.Seen.Unchecked) > 0 {
		advice = []string{view.AddCheck}
	}
	if !verbose {
		lines = firstOf(lines, 3, "line")
	}
	return append(lines, advice...)
}

// hintLines give the evidence of a rollout's hints, their suspects and the way back. Those that hold come first.
func hintLines(r api.Rollout, verbose bool) (lines []string) {
	const most = 2
	hints := slices.SortedStableFunc(slices.Values(r.Hints), func(a, b api.RolloutHint) int { return b.HeldUntil.Compare(a.HeldUntil) })
	for i, x := range hints {
		if i == most && !verbose {
			return append(lines, omitted(len(hints)-most, "more hint"))
		}
		lines = append(lines, view.HintText(x), "  "+view.HintEffect(x, time.Local))
		if !verbose {
			continue
		}
		for line := range strings.Lines(x.Errors) {
			lines = append(lines, "  log: "+strings.TrimSpace(line))
		}
	}
	return lines
}

// onlyHints reports whether an item has nothing but hints. A remote client can cause those, so they change no exit code.
func onlyHints(item api.Item) bool {
	isMore := func(a api.Alert) bool {
		return reason.Code(a.Code) != reason.RuleUpdateHint || a.Host == "" && a.Rollout != ""
	}
	return !isMore(item.Alert) && !slices.ContainsFunc(item.Related, isMore)
}

// undoSteps returns the commands that take back the likeliest suspects of a rollout's hints.
func undoSteps(r api.Rollout) (steps []step) {
	const most = 2
	for _, x := range r.Hints {
		if s := (step{x.Undo, "if that update is the cause of the hint"}); len(steps) < most && !slices.Contains(steps, s) && r.Undo == nil {
			steps = append(steps, s)
		}
	}
	return steps
}
