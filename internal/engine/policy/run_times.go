package policy

import (
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
)

// RunAt returns when the run of a scheduled time starts. That is later if one of the policy's freezes is in effect then.
func (p *Policy) RunAt(scheduled time.Time) time.Time {
	at := scheduled
	for range 2 * len(p.Freezes) { // a freeze may end outside the schedule's hours, and those may begin inside the next freeze
		open, _, until := Open(nil, p.Freezes, at)
		switch {
		case at.IsZero():
		case !open:
			at = until
		case !at.Equal(scheduled) && !p.Schedule.Open(at):
			at = p.Schedule.Next(at)
		}
	}
	return at
}

// Runs returns when five runs start, in the schedule's time zone. first is the scheduled time of the
// first. All scheduled times within one freeze make a single run.
func (p *Policy) Runs(first time.Time) (times []time.Time) {
	for at := p.RunAt(first); !at.IsZero() && len(times) < 5; at = p.RunAt(p.Schedule.Next(at)) {
		times = append(times, at.In(p.Schedule.zone))
	}
	return times
}

// MovedRuns returns a warning for each freeze that moves a run of the next year to a time that the schedule does not have.
func (p *Policy) MovedRuns(now time.Time) (warnings []string) {
	var last time.Time
	for _, f := range p.Freezes {
		if f.From.After(now.AddDate(1, 0, 0)) {
			continue
		}
		from := f.From.Add(-time.Nanosecond)
		if from.Before(now) {
			from = now
		}
		scheduled := p.Schedule.Next(from)
		at := p.RunAt(scheduled)
		if onSchedule := p.Schedule.Next(at.Add(-time.Nanosecond)).Equal(at); !scheduled.Before(f.Until) || at.IsZero() || onSchedule || at.Equal(last) {
			continue
		}
		last = at
		advice := `to leave that run out, use "afloat policy skip ` + p.Name + `" when it is the next one`
		if len(p.Windows) == 0 {
			advice += `; to keep hosts from changing at that hour, add "windows"`
		}
		warnings = append(warnings, "warning: a freeze moves the run of "+humanize.Time(scheduled.In(p.Schedule.zone))+" to "+humanize.Time(at.In(p.Schedule.zone))+"; "+advice)
	}
	return warnings
}
