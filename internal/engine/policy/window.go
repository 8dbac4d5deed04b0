package policy

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/lazy"
)

// Window is a weekly time in which hosts may start, in its own time zone, so
// that it follows daylight saving time as people there do.
type Window struct {
	text   string
	weekly humanize.Weekly
	omits  humanize.Omission
}

// Freeze is a span of time in which no host may start.
type Freeze struct {
	text        string
	From, Until time.Time
}

func (w Window) String() string { return w.text }
func (f Freeze) String() string { return f.text }

// ParseWindow reads a window such as Mon-Fri 09:00-17:00 Europe/Paris. Hours without days
// apply every day, and days without hours last the whole day.
func ParseWindow(s string) (Window, error) {
	weekly, omits, err := humanize.ParseWindow(s)
	switch {
	case err != nil && humanize.IsMonthly(s):
		return Window{}, fmt.Errorf("window %q: a window repeats every week; for a weekday of the month, use schedule", s)
	case errors.Is(err, humanize.ErrNotWeekly), err == nil && !weekly.Range:
		return Window{}, fmt.Errorf("window %q: expected a form such as Mon-Fri 09:00-17:00 Europe/Paris, or daily 22:00-06:00", s)
	case err != nil:
		return Window{}, fmt.Errorf("window %q: %w", s, err)
	}
	return Window{text: s, weekly: weekly, omits: omits}, nil
}

// checkBeside refuses a window without days or hours in a list with one of another form or zone.
// YAML splits [Mon,Wed 09:00-17:00] at the comma, which must not open all of Monday.
func (w Window) checkBeside(other Window) error {
	if w.omits != "" && (other.omits != w.omits || other.weekly.Zone.String() != w.weekly.Zone.String()) {
		return fmt.Errorf("window %q is ambiguous beside %q: give each window its days, hours and time zone", w, other)
	}
	return nil
}

// span is the window that begins on the day of a wall time plus days, as wall times.
func (w Window) span(wall time.Time, days int) (from, to time.Time, ok bool) {
	y, m, d := wall.Date()
	midnight := time.Date(y, m, d+days, 0, 0, 0, 0, time.UTC)
	from, to = midnight.Add(w.weekly.From), midnight.Add(w.weekly.To)
	if w.weekly.To < w.weekly.From {
		to = to.AddDate(0, 0, 1)
	}
	return from, to, w.weekly.Days[midnight.Weekday()] && from.Before(to)
}

// At says whether the window is open at t, and when that changes next. It is open exactly while
// the zone's clocks show a time inside it: never in a skipped hour, twice in a repeated one.
func (w Window) At(t time.Time) (open bool, until time.Time) {
	open, until = w.atFixedOffset(t)
	// The horizon ends the search for a window that never opens, such as 24:00-00:00.
	for horizon := t.AddDate(0, 0, 15); t.Before(horizon); {
		shift, shifts := nextShift(t, until, w.weekly.Zone)
		if !shifts {
			break
		}
		openThen, untilThen := w.atFixedOffset(shift)
		if openThen != open {
			return open, shift
		}
		t, until = shift, untilThen
	}
	return open, until.In(w.weekly.Zone)
}

// atFixedOffset is At if the zone keeps the offset that it has at t.
func (w Window) atFixedOffset(t time.Time) (open bool, until time.Time) {
	wall := WallTime(t, w.weekly.Zone)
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
	ends := freezeSeparator().Split(strings.Join(strings.Fields(s), " "), 2)
	first, err1 := humanize.ParseDateTime(ends[0])
	last, err2 := humanize.ParseDateTime(ends[len(ends)-1])
	switch err := cmp.Or(err1, err2); {
	case errors.Is(err, humanize.ErrNotDate), err == nil && len(ends) == 1 && !first.WholeDay:
		return Freeze{}, fmt.Errorf("freeze %q: expected a form such as 2026-12-20..2027-01-03 Europe/Paris", s)
	case err != nil:
		return Freeze{}, fmt.Errorf("freeze %q: %w", s, err)
	}
	// Where a local time is repeated, the freeze covers both occurrences.
	f := Freeze{text: s}
	f.From, _ = Reaches(first.Wall, cmp.Or(first.Zone, last.Zone, time.UTC))
	_, f.Until = Reaches(last.End(), cmp.Or(last.Zone, first.Zone, time.UTC))
	ordered := first.Wall.Before(last.End())
	if first.Zone != nil && last.Zone != nil {
		ordered = f.From.Before(f.Until)
	}
	if !ordered && !stored {
		return Freeze{}, fmt.Errorf("freeze %q must start before it ends: expected a form such as 2026-12-20..2027-01-03 Europe/Paris", s)
	}
	return f, nil
}

var freezeSeparator = lazy.Regexp(`(?i)\.\.\.?| (-|to|until|through) `)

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
