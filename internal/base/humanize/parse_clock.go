package humanize

import (
	"fmt"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// clockForm finds the extent of a time of day in a longer text. readClock checks it.
const clockForm = `(?:[0-9]+(?:[:.,h][0-9]+)*h?(?: ?[ap]\.?m\b\.?)?|noon|midnight)`

var clockParts = lazy.Regexp(`^(?:([0-9]{1,2})(?:[:.h]([0-9]{2})(?::([0-9]{2})(?:[.,]([0-9]{1,9}))?)?)?(h)?|([0-9]{2})([0-9]{2})([0-9]{2})?) ?(?:([ap])\.?m\.?)?$`)

// clock is a time of day as it was written.
type clock struct {
	sinceMidnight time.Duration // up to 24h
	suffix        bool          // has am or pm
	eitherHalf    bool          // a 12-hour clock could show the same
	oneDigit      bool          // the hour has one digit
	bare          bool          // only a number of hours
}

func readClock(s string) (clock, error) {
	text := strings.ToLower(s)
	switch text {
	case "noon":
		return clock{sinceMidnight: 12 * time.Hour}, nil
	case "midnight":
		return clock{}, ambiguous(s, "write 00:00 for the start of the day")
	}
	invalid := fmt.Errorf("%.40q is not a time of day such as 09:00 or 9am", s)
	m := clockParts().FindStringSubmatch(text)
	if m == nil {
		return clock{}, invalid
	}
	digits := m[1] + m[6]
	hour, minute, second := number(digits), number(m[2]+m[7]), number(m[3]+m[8])
	c := clock{suffix: m[9] != "", oneDigit: len(digits) == 1, bare: text == m[1]}
	c.eitherHalf = !c.suffix && digits[0] != '0' && hour <= 12
	if c.suffix {
		if hour > 12 || hour == 0 {
			return c, invalid
		}
		if hour %= 12; m[9] == "p" {
			hour += 12
		}
	}
	c.sinceMidnight = time.Duration(hour*3600+minute*60+second)*time.Second + time.Duration(number((m[4] + "000000000")[:9]))
	if minute > 59 || second > 59 || c.sinceMidnight > day {
		return c, invalid
	}
	return c, nil
}

// parseClock reads a time of day such as 9:00, 17:30:15 or 9pm, as the time since midnight.
func parseClock(s string) (time.Duration, error) {
	c, err := readClock(s)
	if err == nil && c.bare && c.eitherHalf {
		return 0, ambiguous(s, "write %s:00, %[1]sam or %[1]spm", s)
	}
	return c.sinceMidnight, err
}

// parseHours reads the two ends of a range of hours, which may run past midnight.
func parseHours(first, last string) (from, to time.Duration, err error) {
	typed := first + "-" + last
	if strings.EqualFold(first, "midnight") {
		first = "00:00"
	}
	if strings.EqualFold(last, "midnight") {
		last = "24:00"
	}
	a, err := readClock(first)
	if err != nil {
		return 0, 0, fmt.Errorf("%s is not a valid time range: %w", typed, err)
	}
	b, err := readClock(last)
	if err != nil {
		return 0, 0, fmt.Errorf("%s is not a valid time range: %w", typed, err)
	}
	from, to = a.sinceMidnight, b.sinceMidnight
	switch {
	case a.suffix && b.eitherHalf, b.suffix && a.eitherHalf, // 1-5pm
		b.eitherHalf && (b.oneDigit || b.bare) && to < from && from < 13*time.Hour: // 9:00-5:00
		return 0, 0, ambiguous(typed, "use a 24-hour clock, as in 09:00-17:00, or add am or pm to both times")
	case from == to:
		return 0, 0, fmt.Errorf("%s is not a valid time range: write 00:00-24:00 for the whole day", typed)
	}
	return from, to, nil
}
