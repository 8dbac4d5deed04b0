package patch

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

const saveAsFile = "save the original diff as a file instead of copying its text"

var (
	// coloredHeader is a file or hunk header as `git diff --color` and colordiff print it.
	coloredHeader = lazy.Regexp(`^(\x1b\[[0-9;]*[mK])+(diff |--- |\+\+\+ |@@ -)`)
	// spacedHeader is a file or hunk header in which a space has become a non-breaking space.
	spacedHeader = lazy.Regexp(`^(---|\+\+\+|@@|diff)[\x{a0}\x{2007}\x{202f}]`)
	// wordChange marks a change in `git diff --word-diff`, in its plain or porcelain mode.
	wordChange = lazy.Regexp(`\[-.+-\]|\{\+.+\+\}|^~\r?\n`)
	// seriesEntry is a line of a quilt series: a file name, then options for patch(1) or a comment.
	seriesEntry = lazy.Regexp(`^\S+?(\.patch|\.diff)?(\s+-(p\d+|R))*(\s+#.*)?$`)

	errColored = errors.New("the diff contains terminal color codes; regenerate it with \"git diff --no-color\"")
)

// damagedHeader returns an error for a header that the reader would otherwise skip as commit text.
func damagedHeader(line string) error {
	switch {
	case coloredHeader().MatchString(line):
		return errColored
	case spacedHeader().MatchString(line):
		return errors.New("the diff contains non-breaking spaces; " + saveAsFile)
	}
	return nil
}

// damagedHunk explains why the hunk whose body begins at index start cannot be read past the current line.
func (r *reader) damagedHunk(start int, problem string) error {
	end := start
	for end < len(r.lines) && !strings.HasPrefix(r.lines[end], "@@ -") && !beginning().MatchString(r.lines[end]) {
		end++
	}
	body, line := r.lines[start:end], r.line()
	first := []rune(line + "\n")[0]
	switch {
	case slices.ContainsFunc(body, wordChange().MatchString):
		return errors.New("word diffs are not supported; regenerate the diff without --word-diff")
	case strings.Contains(line, "\x1b["):
		return fmt.Errorf("line %d: %w", r.at+1, errColored)
	case first > unicode.MaxASCII && unicode.IsSpace(first):
		return fmt.Errorf("line %d starts with a non-breaking space (%U); %s", r.at+1, first, saveAsFile)
	case r.at >= end || signature(line):
		return errors.New(problem)
	case !strings.ContainsRune(" +-", first):
		return fmt.Errorf("line %d (%s) does not start with a space, + or -: a mail client or editor wrapped the previous line or removed the leading space; %s",
			r.at+1, quote(line), saveAsFile)
	}
	return fmt.Errorf("%s, at line %d: the hunk was edited by hand, or a mail client wrapped long lines", problem, r.at+1)
}

// isSeries reports whether text is a quilt series: a list of patch files, with comments.
func isSeries(text []byte) bool {
	found := false
	for line := range strings.Lines(string(text)) {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		m := seriesEntry().FindStringSubmatch(line)
		if m == nil {
			return false
		}
		found = found || m[1] != "" // quilt needs no extension, but a list without any may be anything
	}
	return found
}

// differingLine names a line in which a hunk differs from the most similar place in the file.
// It returns "" unless at least half of the hunk's lines match there.
func differingLine(lines []string, h hunk) string {
	at := mostSimilar(lines, h)
	var differ []int
	for i, want := range h.before {
		if at+i < 0 || at+i >= len(lines) || lines[at+i] != want {
			differ = append(differ, i)
		}
	}
	if len(differ) == 0 || 2*len(differ) > len(h.before) {
		return ""
	}
	// An added or removed line shifts everything on one side of it. Report the mismatch next to the lines that match.
	i := differ[0]
	for n := 1; differ[0] == 0 && n < len(differ) && differ[n] == n; n++ {
		i = n
	}
	if at+i < 0 || at+i >= len(lines) {
		return ""
	}
	have, want := lines[at+i], h.before[i]
	why := fmt.Sprintf("line %d of the file is %s, but the diff expects %s", at+i+1, quote(have), quote(want))
	if cut := strings.TrimRight(want, " \r\n"); strings.TrimSpace(cut) != "" && strings.HasPrefix(have, cut+" ") {
		why += " (a mail client may have wrapped the line)"
	}
	return why
}

// mostSimilar returns the index at which most of a hunk's lines match; of several, the nearest to where the hunk says.
func mostSimilar(lines []string, h hunk) int {
	const maxRepeats = 16 // of one line within the hunk, which keeps the search linear in the file's length
	offsets := map[string][]int{}
	for i, line := range h.before {
		if len(offsets[line]) < maxRepeats {
			offsets[line] = append(offsets[line], i)
		}
	}
	distance := func(at int) int { return max(at-h.expected(), h.expected()-at) }
	best, votes := h.expected(), map[int]int{}
	for n, line := range lines {
		for _, i := range offsets[line] {
			at := n - i
			votes[at]++
			if votes[at] > votes[best] || votes[at] == votes[best] && distance(at) < distance(best) {
				best = at
			}
		}
	}
	return best
}

// quote shows a line with its invisible characters, shortened if it is long.
func quote(line string) string {
	const maxLength = 160
	if line = strings.TrimSuffix(line, "\n"); len(line) > maxLength {
		line = line[:maxLength] + "..."
	}
	return fmt.Sprintf("%+q", line)
}
