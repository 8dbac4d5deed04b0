package alone

import (
	"context"
	"slices"

	"github.com/afloat-project/afloat/internal/agent/hints"
	"github.com/afloat-project/afloat/internal/model/signals"
)

// hinter is an Executor that reads what has happened to requests, logins and jobs.
type hinter interface {
	Hints(ctx context.Context) hints.Ledger
}

var _ hinter = (*hostExecutor)(nil)

func (r *runner) lookAtHints(ctx context.Context) hints.Ledger {
	if exec, able := r.exec.(hinter); able {
		return exec.Hints(ctx)
	}
	return hints.Ledger{}
}

// takeHints gives the run the host's current hints, also those about earlier updates. last may be nil.
func (r *runner) takeHints(ctx context.Context, last *Run) {
	l := r.lookAtHints(ctx)
	if r.run.Hints = l.Hints; len(r.run.Installed) > 0 {
		r.run.UncheckedLogs = l.Unchecked
	}
	var known []signals.Subject
	if last != nil {
		for _, h := range last.Hints {
			known = append(known, h.Subject)
		}
	}
	r.run.NewHint = slices.ContainsFunc(l.Hints, func(h hints.Hint) bool { return !slices.Contains(known, h.Subject) })
}
