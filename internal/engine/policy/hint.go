package policy

import (
	"fmt"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/syntax"
)

var onlyDays = lazy.Regexp(`(?i)^(mon|tue|wed|thu|fri|sat|sun)[a-z]*(-[a-z]+)?$`)

// malformed is errorf for a value with wrong syntax. It names causes that are hard to see.
func (t text) malformed(format string, args ...any) error {
	msg := fmt.Sprintf(format, args...)
	if hint := hiddenCause(t.s); hint != "" {
		msg += "; " + hint
	}
	return t.errorf("%s", msg)
}

func hiddenCause(s string) string {
	if cause := syntax.HiddenCause(s); cause != "" {
		return cause
	}
	if onlyDays().MatchString(strings.TrimSpace(s)) {
		return "a comma ends a value inside [ ], so put a value that has commas in quotes"
	}
	return ""
}

// listHint continues the error for a value that is really several.
func listHint(s string) string {
	items := strings.FieldsFunc(s, func(r rune) bool { return r == ',' || r == ' ' })
	if len(items) < 2 {
		return ""
	}
	return "; for several, write a list: [" + strings.Join(items, ", ") + "]"
}
