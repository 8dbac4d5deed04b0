package command

import (
	"cmp"
	"fmt"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/state"
)

// announcement returns the next scheduled time, and when to announce it. at is the zero time if
// there is nothing to announce.
func (e *entry) announcement(wall time.Time) (run, at time.Time) {
	if e.err != nil || e.parsed.Announce == 0 || e.stored.Suspended != "" {
		return run, at
	}
	if run = e.stored.ScheduledAfter(e.parsed.Schedule, wall); run.IsZero() || run.Equal(e.stored.Announced) {
		return run, at
	}
	return run, run.Add(-e.parsed.Announce)
}

// announce returns the record that announces the next run, or an empty one. The notification is
// made from its audit entry.
func (a *attempt) announce() state.Record {
	run, at := a.announcement(a.wall)
	if at.IsZero() || at.After(a.wall) {
		return state.Record{}
	}
	p := a.parsed
	text := fmt.Sprintf("is scheduled to run at %s (change: %s; hosts: %s)", humanize.Time(p.Schedule.Upcoming(run.Add(-time.Nanosecond))[0]), p.Target, cmp.Or(p.Select.String(), "all"))
	if why := frozen(p, run); why != "" {
		text += "; " + why
	} else if p.Packages.From != "" {
		text += "; it may wait for " + p.Packages.From + " to prove its versions"
	}
	return a.record(state.PolicyChange{Kind: state.Announced, Scheduled: run.UTC(), Reason: text})
}
