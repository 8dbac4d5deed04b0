package policy

import (
	"slices"
	"time"

	"github.com/robfig/cron/v3"

	"github.com/afloat-project/afloat/internal/base/humanize"
)

const (
	lastWeek      = humanize.LastWeek
	maxOffsetDays = 27
	monthlyForms  = humanize.MonthlyForms
)

// monthly keeps those times of a weekly schedule that lie offset days after the Nth such weekday of a month.
type monthly struct {
	times  cron.Schedule
	weeks  []int // 1 to 5, or lastWeek
	offset int
}

// Retry returns when a run that is given up at t is tried again: on the schedule's next weekday and
// hour. It returns the zero time unless the schedule is monthly and has no range of hours.
func (s Schedule) Retry(t time.Time) time.Time {
	filter, ok := s.times.(*monthly)
	if !ok || s.HasHours() {
		return time.Time{}
	}
	s.times = filter.times
	return s.Next(t).UTC()
}

// cutMonthly replaces a phrase such as "2nd Tue + 2d" with the weekday on which it falls. It returns
// the filter that the phrase stands for, still without times, or nil if text has no such phrase.
func cutMonthly(text string) (weekly string, filter *monthly, err error) {
	weekly, m, err := humanize.CutMonthly(text, maxOffsetDays)
	if m != nil {
		filter = &monthly{weeks: m.Weeks, offset: m.Offset}
	}
	return weekly, filter, err
}

// keeps reports whether the filter keeps the day of a wall time.
func (s *monthly) keeps(wall time.Time) bool {
	day := wall.AddDate(0, 0, -s.offset)
	return slices.Contains(s.weeks, (day.Day()+6)/7) || slices.Contains(s.weeks, lastWeek) && day.AddDate(0, 0, 7).Month() != day.Month()
}

// Next implements cron.Schedule.
func (s *monthly) Next(t time.Time) time.Time {
	// A weekday is the fifth of a February at least once in 40 years.
	for limit := t.AddDate(41, 0, 0); t.Before(limit); {
		if t = s.times.Next(t); t.IsZero() || s.keeps(t) {
			return t
		}
		t = time.Date(t.Year(), t.Month(), t.Day(), 23, 59, 59, 0, t.Location())
	}
	return time.Time{}
}
