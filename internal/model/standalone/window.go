package standalone

import (
	"fmt"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
)

const day = 24 * time.Hour

var everyDay = [7]bool{true, true, true, true, true, true, true}

// Window is some hours of some days in the host's time zone. The zero value never opens.
type Window struct {
	text          string
	days          [7]bool // by time.Weekday
	start, length time.Duration
}

func always() Window { return Window{text: "always", days: everyDay, length: day} }

// ParseWindow reads "never", "always", or hours with optional days: "Sat,Sun 02:00-04:00".
// A single time opens the window for one hour, and days alone for those whole days.
func ParseWindow(text string) (Window, error) {
	switch strings.ToLower(text) {
	case "never":
		return Window{}, nil
	case "always":
		return always(), nil
	}
	weekly, _, err := humanize.ParseWindow(text + " Local")
	w := Window{text: text, days: weekly.Days, start: weekly.From, length: time.Hour}
	if weekly.Range {
		w.length = weekly.To - weekly.From
	}
	if w.length < 0 {
		w.length += day
	}
	if err != nil || w.start >= day {
		return Window{}, fmt.Errorf("invalid time %.80q: expected never, always, 02:00, weekends or Sat,Sun 02:00-04:00, without a time zone", text)
	}
	return w, nil
}

func (w Window) String() string {
	if w.Never() {
		return "never"
	}
	return w.text
}

// Never reports whether the window never opens.
func (w Window) Never() bool { return w.length == 0 }

// Always reports whether the window never closes.
func (w Window) Always() bool { return w.length == day && w.days == everyDay }

// Open reports whether t is inside the window.
func (w Window) Open(t time.Time) bool {
	from, _ := w.Next(t)
	return !w.Never() && !from.After(t)
}

// Next returns the span that is open at t, or else the next one, in the location of t.
// Both times are zero if the window never opens.
func (w Window) Next(t time.Time) (from, to time.Time) {
	year, month, today := t.Date()
	// Two weeks, because a change to summer time may skip one week's only span.
	for d := today - 1; d <= today+14; d++ {
		at := func(clock time.Duration) time.Time {
			return time.Date(year, month, d, 0, 0, int(clock.Seconds()), 0, t.Location())
		}
		from, to = at(w.start), at(w.start+w.length)
		if w.days[at(day/2).Weekday()] && to.After(from) && to.After(t) {
			return from, to
		}
	}
	return time.Time{}, time.Time{}
}

// Calendar returns the window's start as a calendar event of systemd.
func (w Window) Calendar() string {
	return strings.TrimSpace(Weekdays(w.days) + " " + time.Time{}.Add(w.start).Format(time.TimeOnly))
}

// Weekdays returns days as systemd writes them, or "" for the whole week.
func Weekdays(days [7]bool) string {
	var names []string
	for d, on := range days {
		if on && days != everyDay {
			names = append(names, time.Weekday(d).String()[:3])
		}
	}
	return strings.Join(names, ",")
}
