package humanize

import (
	"errors"
	"time"
)

// ParseEnd returns the time a duration after now, or a time, or the end of a date in UTC.
func ParseEnd(text string, now time.Time) (time.Time, error) {
	if d, err := ParseDuration(text); err == nil {
		return now.Add(d), nil
	}
	t, err := ParseUntil(text, now.UTC())
	if err == nil && t.UTC().Year() > 9999 { // JSON cannot hold such a time
		err = errors.New("the end date is more than a year away")
	}
	return t, err
}
