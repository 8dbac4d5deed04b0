package server

import (
	"fmt"
	"slices"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/state"
)

// ambiguousRollout refuses a name that several rollouts have, and describes the newest of them. ids are oldest first.
func ambiguousRollout(s *state.State, name string, ids []string, verb state.Verb) error {
	const most = 5
	var runs []string
	for _, id := range slices.Backward(ids) {
		r, progress := s.Rollout(id), "finished"
		if command.Active(r) {
			progress = "unfinished"
		}
		runs = append(runs, fmt.Sprintf("%s (%s, started %s)", id, progress, humanize.Time(r.Started.UTC())))
	}
	why := ""
	if verb == state.Revert {
		why = "; a revert must name its run, because a finished one may be at fault"
	}
	hint := "use one of these IDs: " + humanize.List(runs, most, len(runs))
	return refuse(reason.AmbiguousName, hint, "rollout name %q is ambiguous: %d rollouts have it%s", name, len(ids), why)
}
