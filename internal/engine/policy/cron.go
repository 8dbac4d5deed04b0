package policy

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/robfig/cron/v3"
)

// Schedule says when a stored policy runs. The zero Schedule means once.
type Schedule struct {
	text  string
	times cron.Schedule // in wall time; nil unless the schedule has times
	zone  *time.Location
	// window is set if a run may start only within a range of hours.
	window *Window
}

const (
	continuous    = "continuous"
	scheduleForms = `expected a form such as "Tue 09:00 Europe/Paris", "Mon-Fri 09:00-17:00", "0 9 * * 2 Europe/Paris" or "continuous"`
	maxSchedule   = 500
)

var (
	weeklyPattern = regexp.MustCompile(`^([A-Za-z,-]+) +([0-9]{2}):([0-9]{2})(-[0-9]{2}:[0-9]{2})?( +[A-Za-z0-9_+/-]+)?$`)
	cronPattern   = regexp.MustCompile(`^((?:[0-9*,/-]+ +){3}[A-Za-z0-9*,/-]+ +[A-Za-z0-9*,/-]+)( +[A-Za-z][A-Za-z0-9_+/-]*)?$`)
)

// ParseSchedule reads days with a time or a range of hours, five cron fields, or "continuous".
// A time zone may follow, and defaults to UTC.
func ParseSchedule(text string) (Schedule, error) {
	s := Schedule{text: text}
	if text == "" || text == continuous {
		return s, nil
	}
	if err := s.parse(); err != nil {
		return Schedule{}, fmt.Errorf("schedule %.100q: %w", text, err)
	}
	return s, nil
}

func (s *Schedule) parse() (err error) {
	var fields, zone string
	switch weekly, plain := weeklyPattern.FindStringSubmatch(s.text), cronPattern.FindStringSubmatch(s.text); {
	case len(s.text) > maxSchedule:
		return fmt.Errorf("too long: %d bytes (limit: %d)", len(s.text), maxSchedule)
	case plain != nil:
		fields, zone = plain[1], plain[2]
	case weekly != nil:
		if fields, err = s.weekly(weekly); err != nil {
			return err
		}
		zone = weekly[5]
	default:
		return fmt.Errorf("%s", scheduleForms)
	}
	zone = strings.TrimSpace(zone)
	if s.zone, err = Location(zone); err != nil || zone == "Local" { // servers of a cluster may differ in that
		return fmt.Errorf("unknown time zone %q: expected a name such as Europe/Paris or UTC", zone)
	}
	if s.times, err = cron.ParseStandard(fields); err != nil {
		return err
	}
	if s.times.Next(time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)).IsZero() {
		return fmt.Errorf("no such date")
	}
	return nil
}

// weekly converts a match of weeklyPattern to cron fields.
func (s *Schedule) weekly(m []string) (string, error) {
	var w Window
	for part := range strings.SplitSeq(m[1], ",") {
		if !w.addDays(part) {
			return "", fmt.Errorf("%q is not a day such as Tue or a range such as Mon-Fri", part)
		}
	}
	if m[2] > "23" || m[3] > "59" {
		return "", fmt.Errorf("%s:%s is not a time of day", m[2], m[3])
	}
	if m[4] != "" {
		window, err := ParseWindow(s.text)
		if err != nil {
			return "", err
		}
		s.window = &window
	}
	var days []string
	for day, on := range w.days {
		if on {
			days = append(days, fmt.Sprint(day))
		}
	}
	return fmt.Sprintf("%s %s * * %s", m[3], m[2], strings.Join(days, ",")), nil
}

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

// Open reports whether a run that is due may start at t. Only a range of hours forbids that.
func (s Schedule) Open(t time.Time) bool {
	if s.window == nil {
		return true
	}
	open, _ := s.window.At(t)
	return open
}
