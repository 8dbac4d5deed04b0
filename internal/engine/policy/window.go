package policy

import (
	"fmt"
	"regexp"
	"strings"
	"time"
)

// Window is a weekly time in which hosts may start, in its own time zone, so
// that it follows daylight saving time as people there do.
type Window struct {
	text     string
	days     [7]bool       // by time.Weekday
	from, to time.Duration // of the local day; to may lie below from: over midnight
	zone     *time.Location
}

// Freeze is a span of time in which no host may start.
type Freeze struct {
	text        string
	From, Until time.Time
}

func (w Window) String() string { return w.text }
func (f Freeze) String() string { return f.text }

var windowPattern = regexp.MustCompile(`^([A-Za-z,-]+) +([0-9]{2}:[0-9]{2})-([0-9]{2}:[0-9]{2})(?: +([A-Za-z0-9_+/-]+))?$`)

// ParseWindow reads a window such as Mon-Fri 09:00-17:00 Europe/Paris.
func ParseWindow(s string) (Window, error) {
	m := windowPattern.FindStringSubmatch(s)
	if m == nil {
		return Window{}, fmt.Errorf("window %q: expected a form such as Mon-Fri 09:00-17:00 Europe/Paris", s)
	}
	w := Window{text: s}
	var ok1, ok2 bool
	w.from, ok1 = clock(m[2])
	w.to, ok2 = clock(m[3])
	if !ok1 || !ok2 || w.from == w.to {
		return w, fmt.Errorf("window %q: %s-%s is not a valid time range", s, m[2], m[3])
	}
	for part := range strings.SplitSeq(m[1], ",") {
		if !w.addDays(part) {
			return w, fmt.Errorf("window %q: %q is not a day such as Mon or a range such as Mon-Fri", s, part)
		}
	}
	zone, err := Location(m[4])
	if err != nil {
		return w, fmt.Errorf("window %q: unknown time zone %q", s, m[4])
	}
	w.zone = zone
	return w, nil
}

// Location returns the time zone of a name, or UTC for "".
func Location(name string) (*time.Location, error) {
	if name == "" {
		return time.UTC, nil
	}
	return time.LoadLocation(name)
}

func clock(s string) (time.Duration, bool) {
	if s == "24:00" {
		return 24 * time.Hour, true
	}
	t, err := time.Parse("15:04", s)
	return time.Duration(t.Hour())*time.Hour + time.Duration(t.Minute())*time.Minute, err == nil
}

func weekday(s string) (int, bool) {
	for d := range 7 {
		if strings.EqualFold(time.Weekday(d).String()[:3], s) {
			return d, true
		}
	}
	return 0, false
}

func (w *Window) addDays(part string) bool {
	a, b, span := strings.Cut(part, "-")
	if !span {
		b = a
	}
	from, ok1 := weekday(a)
	to, ok2 := weekday(b)
	if !ok1 || !ok2 {
		return false
	}
	for d := from; ; d = (d + 1) % 7 {
		w.days[d] = true
		if d == to {
			return true
		}
	}
}

// span is the window that begins on the day of a wall time plus days, as wall times.
func (w Window) span(wall time.Time, days int) (from, to time.Time, ok bool) {
	y, m, d := wall.Date()
	midnight := time.Date(y, m, d+days, 0, 0, 0, 0, time.UTC)
	from, to = midnight.Add(w.from), midnight.Add(w.to)
	if w.to < w.from {
		to = to.AddDate(0, 0, 1)
	}
	return from, to, w.days[midnight.Weekday()] && from.Before(to)
}

// At says whether the window is open at t, and when that changes next. It is open exactly while
// the zone's clocks show a time inside it: never in a skipped hour, twice in a repeated one.
func (w Window) At(t time.Time) (open bool, until time.Time) {
	open, until = w.atFixedOffset(t)
	// The horizon ends the search for a window that never opens, such as 24:00-00:00.
	for horizon := t.AddDate(0, 0, 15); t.Before(horizon); {
		shift, shifts := nextShift(t, until, w.zone)
		if !shifts {
			break
		}
		openThen, untilThen := w.atFixedOffset(shift)
		if openThen != open {
			return open, shift
		}
		t, until = shift, untilThen
	}
	return open, until.In(w.zone)
}

// atFixedOffset is At if the zone keeps the offset that it has at t.
func (w Window) atFixedOffset(t time.Time) (open bool, until time.Time) {
	wall := WallTime(t, w.zone)
	for days := -1; days <= 8; days++ {
		from, to, ok := w.span(wall, days)
		switch {
		case !ok || !to.After(wall):
		case !from.After(wall):
			return true, t.Round(0).Add(to.Sub(wall))
		default:
			return false, t.Round(0).Add(from.Sub(wall))
		}
	}
	return false, t.AddDate(0, 0, 7)
}

// ParseFreeze reads a freeze such as 2026-12-20..2027-01-03 Europe/Paris. A stored one may end before it begins.
func ParseFreeze(s string, stored bool) (Freeze, error) {
	fields := strings.Fields(s)
	if len(fields) < 1 || len(fields) > 2 {
		return Freeze{}, fmt.Errorf("freeze %q: expected a form such as 2026-12-20..2027-01-03 Europe/Paris", s)
	}
	zone := time.UTC
	if len(fields) == 2 {
		var err error
		if zone, err = Location(fields[1]); err != nil {
			return Freeze{}, fmt.Errorf("freeze %q: unknown time zone %q", s, fields[1])
		}
	}
	a, b, ok := strings.Cut(fields[0], "..")
	from, err1 := Day(a, 0)
	until, err2 := Day(b, 1)
	if !ok || err1 != nil || err2 != nil || !from.Before(until) && !stored {
		return Freeze{}, fmt.Errorf("freeze %q: expected a form such as 2026-12-20..2027-01-03 Europe/Paris", s)
	}
	// Where a local time is repeated, the freeze covers both occurrences.
	f := Freeze{text: s}
	f.From, _ = Reaches(from, zone)
	_, f.Until = Reaches(until, zone)
	return f, nil
}

// Day reads a date, or a date with a time, as a wall time; end days are whole.
func Day(s string, days int) (time.Time, error) {
	if t, err := time.Parse("2006-01-02T15:04", s); err == nil {
		return t, nil
	}
	t, err := time.Parse(time.DateOnly, s)
	return t.AddDate(0, 0, days), err
}

// Open says whether hosts may start at t by windows and freezes. If not, it
// says what is in the way and when that ends.
func Open(windows []Window, freezes []Freeze, t time.Time) (open bool, why string, until time.Time) {
	for _, f := range freezes {
		if !t.Before(f.From) && t.Before(f.Until) {
			return false, "freeze " + f.text, f.Until
		}
	}
	if len(windows) == 0 {
		return true, "", time.Time{}
	}
	for _, w := range windows {
		open, next := w.At(t)
		if open {
			return true, "", next
		}
		if until.IsZero() || next.Before(until) {
			why, until = "outside the window "+w.text, next
		}
	}
	return false, why, until
}
