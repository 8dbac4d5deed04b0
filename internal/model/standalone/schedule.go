package standalone

import (
	"fmt"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/lazy"
)

// shortestMonth is the number of days that every month has.
const shortestMonth = 28

const systemdDay = `(?:mon(?:day)?|tue(?:sday)?|wed(?:nesday)?|thu(?:rsday)?|fri(?:day)?|sat(?:urday)?|sun(?:day)?)`

var (
	// calendarText is all that may reach a unit file.
	calendarText = lazy.Regexp(`^[A-Za-z0-9*][A-Za-z0-9*:,./~_+ -]{0,200}$`)
	// systemdWeekly matches the weekdays with a time that systemd reads itself, and captures the zone.
	systemdWeekly = lazy.Regexp(`(?i)^(?:` + systemdDay + `(?:(?:,|-|\.\.)` + systemdDay + `)*,? +)?[0-9]{1,2}:[0-9]{2}(?::[0-9]{2}(?:[.,][0-9]+)?)?(?: +(\S+))?$`)
	systemdRange  = lazy.Regexp(`(?i)(` + systemdDay + `)(?:-|\.\.)(` + systemdDay + `)`)
)

// CalendarEvents returns the calendar events of systemd for one entry of a schedule. It translates a time
// that is written as in a policy, such as "6am" or "2nd Tue 09:00". Other text is left for systemd to judge.
func CalendarEvents(text string) ([]string, error) {
	events, err := translateSchedule(text)
	switch {
	case err == nil && len(events) > 0:
		return events, nil
	case calendarText().MatchString(text):
		return []string{text}, nil
	}
	return nil, fmt.Errorf("invalid schedule %.80q: expected a time such as 06:00, Mon-Thu 9am or 2nd Tue 09:00, or a calendar event of systemd", text)
}

// translateSchedule returns no event for a text that needs no translation, or has none.
func translateSchedule(text string) (events []string, err error) {
	days, monthly, err := humanize.CutMonthly(text, shortestMonth-1)
	if err != nil {
		return nil, err
	}
	zone := ""
	w, _, err := humanize.ParseWindow(days + " Local")
	if err != nil {
		if w, _, err = humanize.ParseWindow(days); err != nil {
			return nil, err
		}
		zone = w.Zone.String()
	}
	isOffset := strings.IndexAny(zone, "+-") == 0
	if w.Range || w.From >= day || w.From%time.Second != 0 || isOffset || systemdReads(text, zone) {
		return nil, nil
	}
	clock := strings.TrimSuffix(time.Time{}.Add(w.From).Format(time.TimeOnly), ":00")
	event := func(date string) string {
		return strings.Join(strings.Fields(Weekdays(w.Days)+" "+date+" "+clock+" "+zone), " ")
	}
	if monthly == nil {
		return []string{event("")}, nil
	}
	for _, week := range monthly.Weeks {
		date := datesOf(week, monthly.Offset)
		if date == "" || len(Weekdays(w.Days)) != len("Mon") {
			return nil, nil
		}
		events = append(events, event(date))
	}
	return events, nil
}

// datesOf returns the days of the month on which a shifted weekday can fall, or "" if it can fall into another month.
func datesOf(week, offset int) string {
	first := 7*(week-1) + 1 + offset
	switch {
	case week == humanize.LastWeek && offset == 0:
		return "*-*~07/1"
	case week == 5 && offset == 0:
		return "*-*-29..31"
	case week == humanize.LastWeek || week == 5 || first < 1 || first+6 > shortestMonth:
		return ""
	}
	return fmt.Sprintf("*-*-%02d..%02d", first, first+6)
}

// systemdReads reports whether weekdays with a time are in systemd's own syntax. Such a text stays as it
// is, so that the timers of earlier releases still match their settings.
func systemdReads(text, zone string) bool {
	m := systemdWeekly().FindStringSubmatch(text)
	if m == nil || m[1] != zone {
		return false
	}
	for _, ends := range systemdRange().FindAllStringSubmatch(text, -1) {
		from, _ := humanize.ParseWeekday(ends[1]) // the pattern has only days
		to, _ := humanize.ParseWeekday(ends[2])
		if (from+6)%7 > (to+6)%7 { // systemd's ranges end on Sunday at the latest
			return false
		}
	}
	return true
}

// OnlyDays reports whether a calendar event names weekdays but no time, so that it occurs at midnight.
func OnlyDays(event string) bool {
	_, zone, ok := humanize.CutDays(event)
	return ok && zone == "" && !strings.EqualFold(event, "daily")
}
