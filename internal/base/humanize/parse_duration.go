package humanize

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

var (
	// ErrAmbiguous is returned for a value that has more than one meaning.
	ErrAmbiguous = errors.New("ambiguous")
	// ErrTooLong is returned for a duration that does not fit time.Duration, which ends at 292 years.
	ErrTooLong = errors.New("the duration is too long")
)

func ambiguous(s, advice string, args ...any) error {
	return fmt.Errorf("%.60q is %w: %s", s, ErrAmbiguous, fmt.Sprintf(advice, args...))
}

var units = func() map[string]time.Duration {
	all := map[string]time.Duration{}
	for unit, names := range map[time.Duration]string{
		time.Nanosecond:  "ns nanosecond nanoseconds",
		time.Microsecond: "us µs μs microsecond microseconds",
		time.Millisecond: "ms msec millisecond milliseconds",
		time.Second:      "s sec secs second seconds",
		time.Minute:      "m min mins minute minutes",
		time.Hour:        "h hr hrs hour hours",
		day:              "d day days",
		7 * day:          "w wk wks week weeks",
		30 * day:         "mo mos month months",
		365 * day:        "y yr yrs year years",
	} {
		for name := range strings.FieldsSeq(names) {
			all[name] = unit
		}
	}
	return all
}()

const decimal = `([0-9]+(?:[.,][0-9]+|\.)?|\.[0-9]+)`

var (
	durationTerm = lazy.Regexp(`^` + decimal + ` *(\pL+)(?:,? +(?i:and +)?|,)?`)
	isoDuration  = lazy.Regexp(strings.ReplaceAll(`(?i)^P(?:#Y)?(?:#M)?(?:#W)?(?:#D)?(?:T(?:#H)?(?:#M)?(?:#S)?)?$`, "#", decimal))
	stopwatch    = lazy.Regexp(`^([0-9]+):([0-5][0-9])(?::([0-5][0-9]))?$`)
	commaGroup   = lazy.Regexp(`[0-9],[0-9]{3}`)
	article      = lazy.Regexp(`(?i)^(an?|one) +`)
)

// ParseDuration reads what time.ParseDuration reads, and also longer units (7d, 2w), units in any
// case or as words (48H, 2 days), ISO 8601 (P2D) and 01:30:00. A day is 24 hours, a month is 30
// days and a year is 365 days.
func ParseDuration(s string) (time.Duration, error) {
	text := strings.TrimSpace(s)
	if d, err := time.ParseDuration(text); err == nil {
		return d, nil
	}
	sign := ""
	if strings.HasPrefix(text, "-") || strings.HasPrefix(text, "+") {
		sign, text = text[:1], text[1:]
	}
	switch clock, iso := stopwatch().FindStringSubmatch(text), isoDuration().FindStringSubmatch(text); {
	case commaGroup().MatchString(text):
		return 0, ambiguous(s, "write the number without a comma")
	case clock != nil && clock[3] == "":
		return 0, ambiguous(s, "write %sh%sm or %[1]sm%[2]ss", clock[1], clock[2])
	case clock != nil:
		text = clock[1] + "h" + clock[2] + "m" + clock[3] + "s"
	case iso != nil:
		text = ""
		for i, unit := range []string{"y", "mo", "w", "d", "h", "m", "s"} {
			if iso[i+1] != "" {
				text += iso[i+1] + unit
			}
		}
	}
	terms, err := goTerms(s, article().ReplaceAllString(text, "1"))
	if err != nil {
		return 0, err
	}
	d, err := time.ParseDuration(sign + terms)
	if err != nil {
		return 0, fmt.Errorf("%.60q: %w", s, ErrTooLong)
	}
	return d, nil
}

// goTerms rewrites numbers with units for time.ParseDuration. Errors quote typed.
func goTerms(typed, text string) (string, error) {
	var terms strings.Builder
	var previous time.Duration
	for text != "" || previous == 0 {
		m := durationTerm().FindStringSubmatch(text)
		if m == nil || units[strings.ToLower(m[2])] == 0 {
			return "", fmt.Errorf("%.60q is not a duration such as 30s, 10m, 2h or 7d", typed)
		}
		if m[2] == "M" && previous != time.Hour {
			return "", ambiguous(typed, "write %.20smin for minutes or %.20[1]smo for months", m[1])
		}
		number, unit := strings.Replace(m[1], ",", ".", 1), units[strings.ToLower(m[2])]
		if unit > time.Hour {
			n, err := strconv.ParseFloat(number, 64)
			if err != nil { // the syntax is right, so the number is out of range
				n = math.MaxInt64
			}
			number = strconv.FormatFloat(n*float64(unit/day)*24, 'f', -1, 64)
		}
		terms.WriteString(number + strings.TrimPrefix(Duration(min(unit, time.Hour)), "1"))
		text, previous = text[len(m[0]):], unit
	}
	return terms.String(), nil
}
