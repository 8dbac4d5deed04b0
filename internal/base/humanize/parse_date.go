package humanize

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// DateTime is a date as it was written, with its time of day and zone if it had them.
type DateTime struct {
	Wall     time.Time // what clocks in the zone show, held in UTC
	WholeDay bool      // no time of day was given
	Zone     *time.Location
}

// End returns the wall time at which a period that includes d ends.
func (d DateTime) End() time.Time {
	if d.WholeDay {
		return d.Wall.AddDate(0, 0, 1)
	}
	return d.Wall
}

// ErrNotDate is returned for a text that does not start with anything like a date.
var ErrNotDate = errors.New("not a date")

// dateForms match the date at the start of a text. In the last, a and b are the day and the month in either order.
var dateForms = []func() *regexp.Regexp{
	lazy.Regexp(`^(?P<y>[0-9]{4})[-/.](?P<m>[0-9]{1,2})[-/.](?P<d>[0-9]{1,2})`),
	lazy.Regexp(`^(?P<y>[0-9]{4})(?P<m>[0-9]{2})(?P<d>[0-9]{2})`),
	lazy.Regexp(`(?i)^(?P<d>[0-9]{1,2})(?:st|nd|rd|th|\.)?[ /-]?(?P<m>[a-z]{3,9})\.?,?[ /-]?(?P<y>[0-9]{4})`),
	lazy.Regexp(`(?i)^(?P<m>[a-z]{3,9})\.? (?P<d>[0-9]{1,2})(?:st|nd|rd|th)?,? (?P<y>[0-9]{4})`),
	lazy.Regexp(`^(?P<a>[0-9]{1,2})[-/.](?P<b>[0-9]{1,2})[-/.](?P<y>[0-9]{4}|[0-9]{2})`),
}

var (
	leadingWord = lazy.Regexp(`^([A-Za-z]{3,9}),? `)
	afterDate   = lazy.Regexp(`(?i)^(?:(?:T|,? |,? at )(` + clockForm + `) ?| |$)([a-z+-][ -~]*)?$`)
	spaces      = lazy.Regexp(`[ \t]+`)
)

// ParseDateTime reads a date, an optional time of day and an optional time zone, such as
// 2027-01-08, "8 Jan 2027 5pm Europe/Paris" or an RFC 3339 time. Zone is nil if none was given.
func ParseDateTime(s string) (d DateTime, err error) {
	text := spaces().ReplaceAllString(strings.TrimSpace(s), " ")
	if t, err := time.Parse(time.RFC3339, text); err == nil {
		_, offset := t.Zone()
		return DateTime{Wall: t.UTC().Add(time.Duration(offset) * time.Second), Zone: time.FixedZone("", offset)}, nil
	}
	weekday := time.Weekday(-1)
	if m := leadingWord().FindStringSubmatch(text); m != nil {
		if named, err := ParseWeekday(m[1]); err == nil {
			weekday, text = named, text[len(m[0]):]
		}
	}
	if d.Wall, text, err = cutDate(text); err != nil {
		return d, err
	}
	m := afterDate().FindStringSubmatch(text)
	switch {
	case m == nil:
		return d, notDate(s)
	case weekday >= 0 && weekday != d.Wall.Weekday():
		return d, fmt.Errorf("%s is a %s, not a %s", Date(d.Wall), d.Wall.Weekday(), weekday)
	}
	if d.WholeDay = m[1] == ""; !d.WholeDay {
		sinceMidnight, err := parseClock(m[1])
		if err != nil {
			return d, err
		}
		d.Wall = d.Wall.Add(sinceMidnight)
	}
	if m[2] != "" {
		d.Zone, err = ParseZone(m[2])
	}
	return d, err
}

// cutDate reads the date at the start of text.
func cutDate(text string) (date time.Time, rest string, err error) {
	for _, form := range dateForms {
		m := form().FindStringSubmatch(text)
		if m == nil {
			continue
		}
		part := map[string]string{}
		for i, name := range form().SubexpNames() {
			part[name] = m[i]
		}
		year, month, dayOfMonth := number(part["y"]), monthNumber(part["m"]), number(part["d"])
		if part["a"] != "" {
			a, b := number(part["a"]), number(part["b"])
			if len(part["y"]) == 2 {
				return date, "", ambiguous(m[0], "write the year in full and first, as in 2027-01-08")
			}
			if month, dayOfMonth = min(a, b), max(a, b); a != b && month > 0 && dayOfMonth <= 12 {
				return date, "", ambiguous(m[0], "write %d-%02d-%02d or %[1]d-%02[3]d-%02[2]d", year, a, b)
			}
		}
		date = time.Date(year, time.Month(month), dayOfMonth, 0, 0, 0, 0, time.UTC)
		if int(date.Month()) != month || date.Day() != dayOfMonth {
			return date, "", fmt.Errorf("%q is not a date in the calendar", m[0])
		}
		return date, text[len(m[0]):], nil
	}
	return date, "", notDate(text)
}

func notDate(s string) error {
	return fmt.Errorf("%.60q is %w such as 2027-01-08 or 2027-01-08 17:00 Europe/Paris", s, ErrNotDate)
}

// monthNumber reads a number, or three or more letters of a month's English name. It returns 0 for other words.
func monthNumber(s string) int {
	for m := time.January; m <= time.December && len(s) >= 3; m++ {
		if strings.HasPrefix(strings.ToLower(m.String()), strings.ToLower(s)) {
			return int(m)
		}
	}
	return number(s)
}

var (
	yearFirst = lazy.Regexp(`^([0-9]{4})[-/. ]?([0-9]{1,2}|[a-z]+)$`)
	yearLast  = lazy.Regexp(`^([0-9]{1,2}|[a-z]+),?[-/. ]([0-9]{4})$`)
)

// ParseMonth returns the start of a calendar month in UTC: last, current, 2026-11, "Nov 2026", or
// November for the latest month of that name.
func ParseMonth(s string, now time.Time) (time.Time, error) {
	year, current, _ := now.UTC().Date()
	text := strings.TrimSuffix(strings.ToLower(strings.TrimSpace(s)), " month")
	month := 0
	switch first, last := yearFirst().FindStringSubmatch(text), yearLast().FindStringSubmatch(text); {
	case text == "current" || text == "this":
		month = int(current)
	case text == "last" || text == "previous":
		return time.Date(year, current-1, 1, 0, 0, 0, 0, time.UTC), nil
	case first != nil:
		year, month = number(first[1]), monthNumber(first[2])
	case last != nil:
		year, month = number(last[2]), monthNumber(last[1])
	case number(text) == 0:
		if month = monthNumber(text); month > int(current) {
			year--
		}
	}
	if month < 1 || month > 12 {
		return time.Time{}, fmt.Errorf("%.40q is not last, current, or a month such as 2026-11", s)
	}
	return time.Date(year, time.Month(month), 1, 0, 0, 0, 0, time.UTC), nil
}
