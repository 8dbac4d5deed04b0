package policy

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/robfig/cron/v3"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/lazy"
)

var (
	cronFieldNames = []string{"minute", "hour", "day of the month", "month", "day of the week"}
	nthWeekday     = lazy.Regexp(`(?i)^(\w+)(?:#([1-5])|#?L)$`)
	weekdayRange   = lazy.Regexp(`^(\w+)(?:-(\w+)(?:/([1-7]))?)?$`)
)

// cronStar is the bit that the cron library sets in a field that is unrestricted.
const cronStar = 1 << 63

// parseCron reads five cron fields. To the library's syntax it adds 7 for Sunday, longer names of
// days, DAY#N, and DAYL for the last one of the month.
// eitherDay reports whether both day fields are restricted.
func parseCron(fields []string) (times cron.Schedule, eitherDay bool, err error) {
	week := 0
	if m := nthWeekday().FindStringSubmatch(fields[4]); m != nil {
		if fields[4], week = m[1], lastWeek; m[2] != "" {
			week = int(m[2][0] - '0')
		}
	}
	items := strings.Split(fields[4], ",")
	for i, item := range items {
		items[i] = numberedDays(item)
	}
	fields[4] = strings.Join(items, ",")
	for i, field := range fields { // the library's errors do not name the field
		alone := strings.Fields("* * * * *")
		alone[i] = field
		if _, err := cron.ParseStandard(strings.Join(alone, " ")); err != nil {
			return nil, false, fmt.Errorf("invalid %s %q: %w", cronFieldNames[i], field, explainCronField(field, err))
		}
	}
	if times, err = cron.ParseStandard(strings.Join(fields, " ")); err != nil {
		return nil, false, err
	}
	spec, ok := times.(*cron.SpecSchedule)
	eitherDay = ok && (spec.Dom|spec.Dow)&cronStar == 0
	switch {
	case week == 0:
		return times, eitherDay, nil
	case eitherDay:
		return nil, false, errors.New("with # or L, the day of the month must be *")
	}
	return &monthly{times: times, weeks: []int{week}}, false, nil
}

// numberedDays expands a day or a range of days to numbers from 0 to 6. It leaves other items to the library.
func numberedDays(item string) string {
	m := weekdayRange().FindStringSubmatch(item)
	if m == nil {
		return item
	}
	if m[2] == "" {
		m[2] = m[1]
	}
	from, to, step := cronWeekday(m[1]), cronWeekday(m[2]), 1
	if from < 0 || to < 0 {
		return item
	}
	if m[3] != "" {
		step = int(m[3][0] - '0')
	}
	if to < from {
		to += 7
	}
	var days []string
	for day := from; day <= to; day += step {
		days = append(days, strconv.Itoa(day%7))
	}
	return strings.Join(days, ",")
}

// cronWeekday returns a number from 0 to 7, or -1 if s is not a day.
func cronWeekday(s string) int {
	if n, err := strconv.Atoi(s); err == nil && n <= 7 {
		return n
	}
	if day, err := humanize.ParseWeekday(s); err == nil && len(s) > 1 { // W and L have other meanings in cron
		return int(day)
	}
	return -1
}
