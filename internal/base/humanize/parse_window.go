package humanize

import "errors"

// Omission is the part of a window that its text leaves out, or "".
type Omission string

// The values of Omission.
const (
	OmitsDays  Omission = "days"
	OmitsHours Omission = "hours"
)

// ParseWindow is ParseWeekly with optional parts: hours without days apply every day, and days
// without hours last the whole day.
func ParseWindow(s string) (w Weekly, omits Omission, err error) {
	if w, err = ParseWeekly(s); !errors.Is(err, ErrNotWeekly) {
		return w, "", err
	}
	if days, zone, ok := CutDays(s); ok {
		w, err = ParseWeekly(days + " 00:00-24:00 " + zone)
		return w, OmitsHours, err
	}
	w, err = ParseWeekly("daily " + s)
	return w, OmitsDays, err
}
