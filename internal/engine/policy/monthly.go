package policy

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/robfig/cron/v3"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/lazy"
)

const (
	lastWeek      = -1
	maxOffsetDays = 27
	monthlyForms  = `expected one weekday of the month and a time, such as "last Fri 09:00" or "2nd Tue + 2d 09:00 Europe/Paris"`

	ordinalForm = `(?:\d+(?:st|nd|rd|th)|first|second|third|fourth|fifth|last)`
	offsetForm  = `(\d+) ?(d|days?|w|weeks?)\b`
)

var (
	ordinal  = regexp.MustCompile(ordinalForm)
	ordinals = map[string]int{
		"1st": 1, "2nd": 2, "3rd": 3, "4th": 4, "5th": 5,
		"first": 1, "second": 2, "third": 3, "fourth": 4, "fifth": 5, "last": lastWeek,
	}
	patchTuesday = regexp.MustCompile(`(?i)\b(?:every )?patch tue(?:sday)?\b`)
	monthlyDay   = lazy.Regexp(`(?i)(?:^| )(?:(?:monthly|every month),? )?(?:` + offsetForm + ` (after|before) )?(?:on )?(?:the |every |each )?` +
		`(` + ordinalForm + `(?:(?:, ?|,? and | ?& ?)` + ordinalForm + `)*)[ -]([a-z]+)\.?(?: (?:of|in) (?:the |each |every )?month| monthly)?` +
		`(?: ?(\+|-|plus|minus) ?` + offsetForm + `)?`)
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
	spaced := patchTuesday.ReplaceAllString(strings.Join(strings.Fields(text), " "), "2nd Tue")
	phrase := monthlyDay().FindString(spaced)
	m := monthlyDay().FindStringSubmatch(strings.ToLower(phrase))
	if m == nil {
		return text, nil, nil
	}
	filter = &monthly{}
	for _, word := range ordinal.FindAllString(m[4], -1) {
		if ordinals[word] == 0 {
			return "", nil, fmt.Errorf("%q is not a week of the month: expected 1st to 5th, or last", word)
		}
		filter.weeks = append(filter.weeks, ordinals[word])
	}
	day, err := humanize.ParseWeekday(m[5])
	switch {
	case err != nil:
		return "", nil, fmt.Errorf("%q is not a weekday: %s", m[5], monthlyForms)
	case strings.Contains(m[0], "every") && !strings.Contains(m[0], "month") && len(filter.weeks) == 1 && filter.weeks[0] > 1:
		return "", nil, fmt.Errorf(`%q could also mean every %d weeks: for once a month, write "%s %.3s"`, strings.TrimSpace(phrase), filter.weeks[0], m[4], day)
	case len(monthlyDay().FindAllString(spaced, 2)) > 1:
		return "", nil, errors.New(`expected one weekday; for several weeks of the month, write a form such as "2nd and 4th Tue 09:00"`)
	case m[1] != "" && m[7] != "":
		return "", nil, errors.New("expected one offset, but found two")
	}
	if filter.offset, err = offsetDays(m[3]+m[6], m[1]+m[7], m[2]+m[8]); err != nil {
		return "", nil, err
	}
	day = (day + time.Weekday(filter.offset%7+7)) % 7
	return strings.Replace(spaced, phrase, " "+day.String(), 1), filter, nil
}

func offsetDays(direction, number, unit string) (int, error) {
	if number == "" {
		return 0, nil
	}
	n, err := strconv.ParseInt(number, 10, 16)
	if unit[0] == 'w' {
		n *= 7
	}
	if err != nil || n > maxOffsetDays {
		return 0, fmt.Errorf("the offset is too large (limit: %d days)", maxOffsetDays)
	}
	if direction == "-" || direction == "minus" || direction == "before" {
		n = -n
	}
	return int(n), nil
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
