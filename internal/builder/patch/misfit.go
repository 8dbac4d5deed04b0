package patch

import (
	"cmp"
	"fmt"
	"html"
	"slices"
	"strings"
	"unicode"
)

// misfit says why a hunk has no place in a file.
type misfit struct{ why, hint string }

// absent explains a hunk whose lines are nowhere: it is applied already, or the diff was
// damaged on its way, or it is for another source.
func absent(lines []string, h hunk) *misfit {
	if at := find(lines, h.after); at >= 0 {
		return &misfit{fmt.Sprintf("it is applied already, at line %d", at+1), "take it out of the diff: this kernel has the change"}
	}
	if whole := len(h.before) - h.filled; h.filled > 0 && find(lines, h.before[:whole]) >= 0 {
		return &misfit{"its last lines are missing", "the diff was cut short: save it again"}
	}
	const again = "web pages and mail programs change such things: save the diff as a file instead of copying its text"
	unescaped := make([]string, len(h.before))
	for i, line := range h.before {
		unescaped[i] = html.UnescapeString(line)
	}
	switch all, text := withoutBlanks(lines), withoutBlanks(h.before); {
	case find(all, text) >= 0 && strings.ContainsAny(strings.Join(h.before, ""), "\u00a0\u2007\u202f"):
		return &misfit{"it has non-breaking spaces where the file has spaces or tabs", again}
	case find(all, text) >= 0:
		return &misfit{"the lines it changes are in the file with other white space: tabs, spaces or ends of lines", again}
	case find(all, withoutBlanks(unescaped)) >= 0:
		return &misfit{"the lines it changes have signs as they are written in a web page, such as &amp;", again}
	}
	return &misfit{why: cmp.Or(differingLine(lines, h), "the lines it changes are not in the file")}
}

// find returns the index where lines hold others, -1 if nowhere.
func find(lines, wanted []string) int {
	for i := 0; len(wanted) > 0 && i+len(wanted) <= len(lines); i++ {
		if matches(lines, i, wanted) {
			return i
		}
	}
	return -1
}

func withoutBlanks(lines []string) []string {
	out := slices.Clone(lines)
	for i, line := range out {
		out[i] = strings.Map(func(c rune) rune {
			if unicode.IsSpace(c) {
				return -1
			}
			return c
		}, line)
	}
	return out
}
