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

var (
	relativeDay = lazy.Regexp(`([a-z]+) (after|following|before) (?:the |every |each )?(` + humanize.OrdinalForm + `) ([a-z]+)`)
	dayOfMonth  = lazy.Regexp(`\b(?:day )?(\d{1,2}|first|last)(?:st|nd|rd|th)? (?:day )?of (?:the |each |every )?month|month(?:ly)?,? on (?:the |day )(\d{1,2})(?:st|nd|rd|th)?,? (?:at )?\d`)
	quartzCron  = lazy.Regexp(`^(?:cron\()?(?:[0-9*?,/-]+ ){3}(?:\S+ ){2}\S*[*?#]|^cron\(`)
	// quartzDay matches cron fields with a ? for the day of the month, and a weekday by number.
	quartzDay = lazy.Regexp(`\s\?\s+\S+\s+(?:\S*[,-])??([1-7])`)
)

// explainSchedule replaces the error of a schedule that is written in a common form which afloat lacks.
func explainSchedule(text string, err error) error {
	if len(text) > maxSchedule {
		return err
	}
	text = strings.ToLower(humanize.ExpandPatchTuesday(text))
	if form := offsetFormOf(text); form != "" {
		return fmt.Errorf(`write a day that depends on another as an offset, such as "%s 09:00"`, form)
	}
	switch m := dayOfMonth().FindStringSubmatch(text); {
	case m != nil && m[1] == "last":
		return errors.New(`the last day of the month has no form: write a weekday, such as "last Fri 09:00", or a fixed day, such as "0 9 28 * *"`)
	case m != nil:
		return fmt.Errorf(`write a day of the month as cron fields, such as "0 9 %s * *" for 09:00`, strings.Replace(cmp.Or(m[1], m[2]), "first", "1", 1))
	case quartzCron().MatchString(text):
		return errors.New(`expected five cron fields, without seconds or a year, such as "0 9 * * Tue"`)
	}
	return err
}

// offsetFormOf translates a phrase such as "thursday after 2nd tue", or returns "".
func offsetFormOf(text string) string {
	m := relativeDay().FindStringSubmatch(text)
	if m == nil {
		return ""
	}
	day, err := humanize.ParseWeekday(m[1])
	base, baseErr := humanize.ParseWeekday(m[4])
	if err != nil || baseErr != nil {
		return ""
	}
	sign, days := "+", int(day-base)
	if m[2] == "before" {
		sign, days = "-", -days
	}
	return fmt.Sprintf("%s %.3s %s %dd", m[3], base, sign, (days+6)%7+1)
}

// explainCronField replaces the errors of the cron library that quote Go's number parser.
func explainCronField(field string, err error) error {
	switch {
	case strings.Contains(field, "#"):
		return errors.New(`# takes one weekday and one week from 1 to 5, such as 2#2; for several weeks write "2nd and 4th Tue 09:00", and for several weekdays one policy each`)
	case strings.Contains(err.Error(), "strconv."):
		return errors.New("expected * or a list of values, ranges and steps, such as 1,3 or 1-5 or */2")
	}
	return err
}

// quartzWarnings names a weekday whose number means another day in the syntax that it was copied from.
func (s Schedule) quartzWarnings() []string {
	m := quartzDay().FindStringSubmatch(s.text)
	if m == nil {
		return nil
	}
	n := time.Weekday(m[1][0] - '0')
	return []string{fmt.Sprintf("warning: in schedule %q, %s means %s, but AWS and Quartz read it as %s; write the day's name, %.3[3]s or %.3[4]s", s, m[1], n%7, n-1)}
}
