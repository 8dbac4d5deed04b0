package humanize

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

const (
	// LastWeek stands for the last week of a month.
	LastWeek = -1
	// MonthlyForms is the message for a malformed weekday of the month.
	MonthlyForms = `expected one weekday of the month and a time, such as "last Fri 09:00" or "2nd Tue + 2d 09:00 Europe/Paris"`
	// OrdinalForm is the regular expression for a week of the month.
	OrdinalForm = `(?:\d+(?:st|nd|rd|th)|first|second|third|fourth|fifth|last)`

	offsetForm = `(\d+) ?(d|days?|w|weeks?)\b`
)

var (
	ordinal  = lazy.Regexp(OrdinalForm)
	ordinals = map[string]int{
		"1st": 1, "2nd": 2, "3rd": 3, "4th": 4, "5th": 5,
		"first": 1, "second": 2, "third": 3, "fourth": 4, "fifth": 5, "last": LastWeek,
	}
	patchTuesday = lazy.Regexp(`(?i)\b(?:every )?patch tue(?:sday)?\b`)
	monthlyDay   = lazy.Regexp(`(?i)(?:^| )(?:(?:monthly|every month),? )?(?:` + offsetForm + ` (after|before) )?(?:on )?(?:the |every |each )?` +
		`(` + OrdinalForm + `(?:(?:, ?|,? and | ?& ?)` + OrdinalForm + `)*)[ -]([a-z]+)\.?(?: (?:of|in) (?:the |each |every )?month| monthly)?` +
		`(?: ?(\+|-|plus|minus) ?` + offsetForm + `)?`)
)

// Monthly keeps the days that lie Offset days after the Nth such weekday of a month.
type Monthly struct {
	Weeks  []int // 1 to 5, or LastWeek
	Offset int
}

// IsMonthly reports whether a text has a phrase such as "2nd Tue".
func IsMonthly(text string) bool { return monthlyDay().MatchString(text) }

// ExpandPatchTuesday replaces that name with "2nd Tue", and each run of spaces with one.
func ExpandPatchTuesday(text string) string {
	return patchTuesday().ReplaceAllString(strings.Join(strings.Fields(text), " "), "2nd Tue")
}

// CutMonthly replaces a phrase such as "2nd Tue + 2d" with the weekday on which it falls. It returns
// the filter that the phrase stands for, or nil if text has no such phrase.
func CutMonthly(text string, maxOffsetDays int) (weekly string, filter *Monthly, err error) {
	spaced := ExpandPatchTuesday(text)
	phrase := monthlyDay().FindString(spaced)
	m := monthlyDay().FindStringSubmatch(strings.ToLower(phrase))
	if m == nil {
		return text, nil, nil
	}
	filter = &Monthly{}
	for _, word := range ordinal().FindAllString(m[4], -1) {
		if ordinals[word] == 0 {
			return "", nil, fmt.Errorf("%q is not a week of the month: expected 1st to 5th, or last", word)
		}
		filter.Weeks = append(filter.Weeks, ordinals[word])
	}
	day, err := ParseWeekday(m[5])
	switch {
	case err != nil:
		return "", nil, fmt.Errorf("%q is not a weekday: %s", m[5], MonthlyForms)
	case strings.Contains(m[0], "every") && !strings.Contains(m[0], "month") && len(filter.Weeks) == 1 && filter.Weeks[0] > 1:
		return "", nil, fmt.Errorf(`%q could also mean every %d weeks: for once a month, write "%s %.3s"`, strings.TrimSpace(phrase), filter.Weeks[0], m[4], day)
	case len(monthlyDay().FindAllString(spaced, 2)) > 1:
		return "", nil, errors.New(`expected one weekday; for several weeks of the month, write a form such as "2nd and 4th Tue 09:00"`)
	case m[1] != "" && m[7] != "":
		return "", nil, errors.New("expected one offset, but found two")
	}
	if filter.Offset, err = offsetDays(m[3]+m[6], m[1]+m[7], m[2]+m[8], maxOffsetDays); err != nil {
		return "", nil, err
	}
	day = (day + time.Weekday(filter.Offset%7+7)) % 7
	return strings.Replace(spaced, phrase, " "+day.String(), 1), filter, nil
}

func offsetDays(direction, number, unit string, maxOffsetDays int) (int, error) {
	if number == "" {
		return 0, nil
	}
	n, err := strconv.ParseInt(number, 10, 16)
	if unit[0] == 'w' {
		n *= 7
	}
	if err != nil || n > int64(maxOffsetDays) {
		return 0, fmt.Errorf("the offset is too large (limit: %d days)", maxOffsetDays)
	}
	if direction == "-" || direction == "minus" || direction == "before" {
		n = -n
	}
	return int(n), nil
}
