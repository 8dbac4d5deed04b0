package policy

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"
)

var (
	dateSpaceTime = regexp.MustCompile(`([0-9]{4}-[0-9]{2}-[0-9]{2}) +([0-9]{2}:[0-9]{2})`)
	onlyDays      = regexp.MustCompile(`(?i)^(mon|tue|wed|thu|fri|sat|sun)(-[a-z]{3})?$`)
)

// malformed is errorf for a value with wrong syntax. It names causes that are hard to see.
func (t text) malformed(format string, args ...any) error {
	msg := fmt.Sprintf(format, args...)
	if hint := hiddenCause(t.s); hint != "" {
		msg += "; " + hint
	}
	return t.errorf("%s", msg)
}

func hiddenCause(s string) string {
	for _, r := range s {
		switch {
		case r <= unicode.MaxASCII:
		case unicode.Is(unicode.Pd, r) || r == '\u2212':
			return fmt.Sprintf("%c is a typographic dash (%[1]U): type a plain -", r)
		case unicode.IsSpace(r):
			return fmt.Sprintf("it has a special space (%U): type a plain one", r)
		case unicode.In(r, unicode.Pi, unicode.Pf):
			return fmt.Sprintf("%c is a typographic quote (%[1]U): type a plain \"", r)
		case r == '\u2026':
			return "\u2026 is an ellipsis (U+2026): type two dots"
		case unicode.Is(unicode.Cf, r):
			return fmt.Sprintf("it has an invisible character (%U): remove it", r)
		}
	}
	if m := dateSpaceTime.FindStringSubmatch(s); m != nil {
		return fmt.Sprintf("put a T between date and time: %sT%s", m[1], m[2])
	}
	if onlyDays.MatchString(strings.TrimSpace(s)) {
		return "a comma ends a value inside [ ], so put a value that has commas in quotes"
	}
	return ""
}
