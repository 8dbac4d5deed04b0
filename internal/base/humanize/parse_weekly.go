package humanize

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// Weekly is a time, or a range of hours, on some days of the week.
type Weekly struct {
	Days     [7]bool       // by time.Weekday
	From, To time.Duration // since local midnight; To is below From for a range that passes midnight
	Range    bool          // To is set
	Zone     *time.Location
}

// ErrNotWeekly is returned for a text that does not have the shape of days followed by a time.
var ErrNotWeekly = errors.New("expected days and a time")

const hoursSeparator = `(?:-|\.\.| *- +| +\.\. +| +to +)`

var (
	weeklyForm = lazy.Regexp(`(?i)^([a-z][a-z,&/. -]*?),? +(?:at +|from +)?(` + clockForm + `)(?:` + hoursSeparator + `(` + clockForm + `))?(?: *([a-z+][ -~]*)| +(-[0-9:]+))?$`)
	timeFirst  = lazy.Regexp(`(?i)^(?:at +|from +)?(` + clockForm + `(?:` + hoursSeparator + clockForm + `)?),? +([a-z][ -~]*)$`)
	dayRange   = lazy.Regexp(`(?i) *(?:-|\.\.) *| +(?:to|through|thru) +`)
	dayGroups  = map[string]string{
		"daily": "sun-sat", "everyday": "sun-sat", "day": "sun-sat",
		"weekday": "mon-fri", "weekdays": "mon-fri", "weekend": "sat-sun", "weekends": "sat-sun",
	}
)

// ParseWeekly reads days, then a time or a range of hours, then an optional time zone:
// "Tuesday 9:00" or "Mon-Fri 09:00-17:00 Europe/Paris". The time may also come before the days.
// The zone defaults to UTC.
func ParseWeekly(s string) (w Weekly, err error) {
	s = strings.TrimSpace(s)
	if m := timeFirst().FindStringSubmatch(s); m != nil {
		if days, zone, ok := CutDays(m[2]); ok {
			s = strings.TrimSpace(days + " " + m[1] + " " + zone)
		}
	}
	m := weeklyForm().FindStringSubmatch(s)
	if m == nil {
		return w, ErrNotWeekly
	}
	if w.Days, err = parseDays(m[1]); err != nil {
		return w, err
	}
	switch w.Range = m[3] != ""; {
	case w.Range:
		w.From, w.To, err = parseHours(m[2], m[3])
	case m[5] != "":
		err = ambiguous(m[2]+" "+m[5], "write %s%s for a range, or UTC%[2]s for a time zone", m[2], m[5])
	default:
		w.From, err = parseClock(m[2])
	}
	if err == nil {
		w.Zone, err = ParseZone(m[4] + m[5])
	}
	return w, err
}

// CutDays splits days from the time zone that may follow them. It reports whether s has that shape.
func CutDays(s string) (days, zone string, ok bool) {
	areDays := func(text string) bool {
		_, err := parseDays(text)
		return err == nil || errors.Is(err, ErrAmbiguous)
	}
	if s = strings.TrimSpace(s); areDays(s) {
		return s, "", true
	}
	i := strings.LastIndexByte(s, ' ')
	if i < 0 || strings.ContainsAny(s[i+1:i+2], "-0123456789") { // a time, or the end of a range
		return "", "", false
	}
	return s[:i], s[i+1:], areDays(s[:i])
}

// parseDays reads days and ranges of days, such as "Tue, Thu", "Mon-Fri" or "daily".
func parseDays(s string) (days [7]bool, err error) {
	text := dayRange().ReplaceAllString(s, "-")
	for _, part := range strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(", &/", r) }) {
		word := strings.ToLower(part)
		if word == "every" || word == "on" || word == "and" {
			continue
		}
		if group, ok := dayGroups[word]; ok {
			part = group
		}
		first, last, isRange := strings.Cut(part, "-")
		if !isRange {
			last = first
		}
		from, err := ParseWeekday(first)
		if err != nil {
			return days, err
		}
		to, err := ParseWeekday(last)
		if err != nil {
			return days, err
		}
		for days[to] = true; from != to; from = (from + 1) % 7 {
			days[from] = true
		}
	}
	if days == [7]bool{} {
		return days, notADay(s)
	}
	return days, nil
}

// ParseWeekday reads the English name of a day in any case, its plural, or its first letters.
func ParseWeekday(s string) (time.Weekday, error) {
	name := strings.TrimSuffix(strings.ToLower(s), ".")
	var found []time.Weekday
	for d := range time.Weekday(7) {
		if name != "" && strings.HasPrefix(strings.ToLower(d.String())+"s", name) || name == "weds" && d == time.Wednesday {
			found = append(found, d)
		}
	}
	switch len(found) {
	case 0:
		return 0, notADay(s)
	case 1:
		return found[0], nil
	}
	return 0, ambiguous(s, "write %.3s or %.3s", found[0], found[1])
}

func notADay(s string) error {
	return fmt.Errorf("%.40q is not a day such as Tue, a range such as Mon-Fri, or daily", s)
}
