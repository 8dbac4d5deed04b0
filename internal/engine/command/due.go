package command

import (
	"time"

	"github.com/afloat-project/afloat/internal/engine/state"
)

// Due returns the next scheduled time or announcement of any stored policy or follow-up, or the zero time. polls is set if a
// policy is continuous or overdue, so that Next may return a record at any time. It is for callers
// with a virtual clock, and holds after a call of Next.
func (x *Scheduler) Due(s *state.State, now time.Time) (due time.Time, polls bool) {
	due = nextFollowUp(s, now)
	for name, p := range s.Standing {
		e := x.known[name]
		if e == nil || e.err != nil || p.Suspended != "" {
			continue
		}
		next := e.nextRun(p)
		polls = polls || e.hastens() || p.Requested || p.Refresh.ID != 0 || e.parsed.Schedule.Continuous() || !next.IsZero() && !next.After(now)
		if _, at := e.announcement(now); at.After(now) {
			next = at
		}
		if next.After(now) && (due.IsZero() || next.Before(due)) {
			due = next
		}
	}
	return due, polls
}
