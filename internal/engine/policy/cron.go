package policy

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/robfig/cron/v3"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/lazy"
)

// Schedule says when a stored policy runs. The zero Schedule means once.
type Schedule struct {
	text  string
	times cron.Schedule // in wall time; nil unless the schedule has times
	zone  *time.Location
	// window is set if a run may start only within a range of hours.
	window *Window
	// eitherDay is set if both day fields of a cron expression are restricted.
	eitherDay bool
}

const (
	continuous    = "continuous"
	scheduleForms = `expected a form such as "Tue 09:00 Europe/Paris", "Mon-Fri 09:00-17:00", "2nd Tue + 2d 09:00", "0 9 * * 2 Europe/Paris" or "continuous"`
	maxSchedule   = 500
)

var (
	cronPattern  = lazy.Regexp(`^((?:[0-9*?,/-]+\s+){3}[A-Za-z0-9*?,/-]+\s+[A-Za-z0-9*?,/#-]+)(\s+[A-Za-z+-][ -~]*)?$`)
	cronZone     = lazy.Regexp(`^(?:CRON_)?TZ=(\S+)\s+(.*)$`)
	errNotAForm  = errors.New(scheduleForms)
	cronShortcut = map[string]string{
		"@hourly": "0 * * * *", "@daily": "0 0 * * *", "@midnight": "0 0 * * *", "@weekly": "0 0 * * 0",
		"@monthly": "0 0 1 * *", "@yearly": "0 0 1 1 *", "@annually": "0 0 1 1 *",
	}
)

// ParseSchedule reads days of the week or a weekday of the month, with a time or a range of hours,
// five cron fields, or "continuous". A time zone may follow, and defaults to UTC.
func ParseSchedule(text string) (Schedule, error) {
	if strings.EqualFold(strings.TrimSpace(text), continuous) {
		text = continuous
	}
	s := Schedule{text: text}
	if text == "" || text == continuous {
		return s, nil
	}
	if err := s.parse(); err != nil {
		return Schedule{}, fmt.Errorf("schedule %.100q: %w", text, explainSchedule(text, err))
	}
	return s, nil
}

func (s *Schedule) parse() (err error) {
	if len(s.text) > maxSchedule {
		return fmt.Errorf("too long: %d bytes (limit: %d)", len(s.text), maxSchedule)
	}
	text := strings.TrimSpace(s.text)
	if m := cronZone().FindStringSubmatch(text); m != nil {
		text = m[2] + " " + m[1]
	}
	if word, zone, _ := strings.Cut(text, " "); cronShortcut[strings.ToLower(word)] != "" {
		text = strings.TrimSpace(cronShortcut[strings.ToLower(word)] + " " + zone)
	}
	var fields []string
	var filter *monthly
	if m := cronPattern().FindStringSubmatch(text); m != nil {
		fields = strings.Fields(m[1])
		s.zone, err = humanize.ParseZone(m[2])
	} else if text, filter, err = cutMonthly(text); err == nil {
		fields, err = s.weekly(text)
		if filter != nil && (errors.Is(err, errNotAForm) || err == nil && strings.Contains(fields[4], ",")) {
			err = errors.New(monthlyForms)
		}
	}
	if err != nil {
		return err
	}
	if strings.HasSuffix(text, "Local") { // servers of a cluster may differ in that
		return errors.New(`unknown time zone "Local": expected a name such as Europe/Paris or UTC`)
	}
	if s.times, s.eitherDay, err = parseCron(fields); err != nil {
		return err
	}
	if filter != nil {
		filter.times, s.times = s.times, filter
	}
	if s.times.Next(time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)).IsZero() {
		return fmt.Errorf("no such date")
	}
	return nil
}

// weekly converts days with a time or a range of hours to cron fields.
func (s *Schedule) weekly(text string) ([]string, error) {
	w, err := humanize.ParseWeekly(text)
	switch {
	case errors.Is(err, humanize.ErrNotWeekly):
		return nil, errNotAForm
	case err != nil:
		return nil, err
	case w.From == 24*time.Hour:
		return nil, errors.New("24:00 is not a time of day at which a run can start: write 00:00 and the next day")
	case w.From%time.Minute != 0:
		return nil, errors.New("a run starts on a whole minute: remove the seconds")
	case w.Range:
		s.window = &Window{text: s.text, weekly: w}
	}
	s.zone = w.Zone
	var days []string
	for day, on := range w.Days {
		if on {
			days = append(days, fmt.Sprint(day))
		}
	}
	return []string{fmt.Sprint(int(w.From.Minutes()) % 60), fmt.Sprint(int(w.From.Hours())), "*", "*", strings.Join(days, ",")}, nil
}

// EitherDay reports whether the schedule restricts both the day of the month and the day of the
// week. It then runs on the days that match either.
func (s Schedule) EitherDay() bool { return s.eitherDay }

func (s Schedule) String() string { return s.text }

// Once reports whether there is no schedule.
func (s Schedule) Once() bool { return s.text == "" }

// Continuous reports whether a run starts whenever there is something to do.
func (s Schedule) Continuous() bool { return s.text == continuous }

// Next returns the first scheduled time after t, or the zero time if the schedule has no times.
// A time that daylight saving skips is reached when the clocks jump, and a repeated one counts once.
func (s Schedule) Next(t time.Time) time.Time {
	if s.times == nil {
		return time.Time{}
	}
	for wall := s.times.Next(WallTime(t, s.zone)); !wall.IsZero(); wall = s.times.Next(wall) {
		if first, _ := Reaches(wall, s.zone); first.After(t) {
			return first
		}
	}
	return time.Time{}
}

// Upcoming returns the next five scheduled times after t, in the schedule's time zone.
func (s Schedule) Upcoming(t time.Time) (times []time.Time) {
	for range 5 {
		if t = s.Next(t); t.IsZero() {
			break
		}
		times = append(times, t.In(s.zone))
	}
	return times
}

// skipsMonths reports whether the schedule names only a fifth weekday, which most months lack.
func (s Schedule) skipsMonths() bool {
	filter, ok := s.times.(*monthly)
	return ok && len(filter.weeks) == 1 && filter.weeks[0] == 5
}

// HasHours reports whether runs may start only within a range of hours.
func (s Schedule) HasHours() bool { return s.window != nil }

// Open reports whether a run that is due may start at t. Only a range of hours forbids that.
func (s Schedule) Open(t time.Time) bool {
	if s.window == nil {
		return true
	}
	open, _ := s.window.At(t)
	if filter, ok := s.times.(*monthly); ok && open {
		day := WallTime(t, s.zone)
		if !s.window.weekly.Days[day.Weekday()] { // the hours began before midnight
			day = day.AddDate(0, 0, -1)
		}
		return filter.keeps(day)
	}
	return open
}
