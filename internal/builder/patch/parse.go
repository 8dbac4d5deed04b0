package patch

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// reader goes through the lines of a diff. Nothing that changes a file may be passed
// over: what it cannot read is an error, or a fix would be applied by half.
type reader struct {
	lines []string // with their ends
	at    int
	// diff says that the text of a message is over: hunks have a file now.
	diff bool
	// mail says that the text of a message goes on, which may quote diffs.
	mail bool
	// twoEnds says that the lines of the file's diff end as other systems have it, in "\r\n".
	twoEnds bool
}

func (r *reader) line() string { return r.peek(0) }

// peek returns a line further down, "" behind the last one.
func (r *reader) peek(n int) string {
	if r.at+n >= len(r.lines) {
		return ""
	}
	return r.lines[r.at+n]
}

// after returns what follows a word at the start of the line, without the line's end.
func (r *reader) after(word string) (rest string, ok bool) {
	rest, ok = strings.CutPrefix(r.line(), word)
	return strings.TrimRight(rest, "\r\n"), ok
}

// Lines that begin another message, as git format-patch and git log -p write them.
var messageStart = lazy.Regexp(`^(From|commit) [0-9a-f]{40}\b`)

// Lines of a mail's header.
var mailHeader = lazy.Regexp(`^(From|Subject|Date|Message-I[dD]): `)

// What patch(1) applies although it is indented: the names of a file before its hunks.
var indentedFile = lazy.Regexp(`^[ \t]+(--- |\+\+\+ |Index: |diff --git )`)

// The first line of what `diff -e` writes.
var editorScript = lazy.Regexp(`^\d+(,\d+)?[acd]\s*$`)

// What `diff` writes without -u: "12,14c12" and the lines.
var normalHunk = lazy.Regexp(`^\d+(,\d+)?[acd]\d+(,\d+)?\s*$`)

var manySlashes = lazy.Regexp(`//+`)

func (r *reader) changes() ([]change, error) {
	var out []change
	for r.at < len(r.lines) {
		c, found, err := r.next()
		if err != nil {
			return nil, err
		}
		if found {
			r.diff, r.mail = true, false
			c.path, c.from = manySlashes().ReplaceAllString(c.path, "/"), manySlashes().ReplaceAllString(c.from, "/")
			out = append(out, c)
		}
	}
	return out, nil
}

// next reads what stands at the line: a file's changes, or a line of text around them.
func (r *reader) next() (c change, found bool, err error) {
	const merge = "combined diffs of merge commits are not supported; use \"git diff OLD NEW\""
	if err := damagedHeader(r.line()); err != nil && !r.mail {
		return c, false, fmt.Errorf("line %d: %w", r.at+1, err)
	}
	if name, ok := r.after("diff --cc "); ok {
		return c, false, fmt.Errorf("%s: %s", name, merge)
	}
	if name, ok := r.after("diff --combined "); ok {
		return c, false, fmt.Errorf("%s: %s", name, merge)
	}
	if names, ok := r.after("diff --git "); ok {
		c, err = r.gitFile(names)
		return c, true, err
	}
	if names, ok := r.after("Binary files "); ok && strings.HasSuffix(names, " differ") {
		old, fresh, _ := strings.Cut(strings.TrimSuffix(names, " differ"), " and ")
		r.at++
		c = change{binary: true}
		c.path, err = plainPath(old, fresh)
		return c, true, err
	}
	switch line := r.line(); {
	case strings.HasPrefix(line, "--- ") && strings.HasPrefix(r.peek(1), "+++ "):
		c, err = r.plainFile()
		return c, true, err
	case strings.HasPrefix(line, "*** ") && strings.HasPrefix(r.peek(1), "--- ") && strings.HasPrefix(r.peek(2), "*****"):
		name, _ := splitName(line[4:])
		return c, false, fmt.Errorf("%s: context diffs are not supported; regenerate the diff with \"diff -u\"", name)
	case normalHunk().MatchString(line) && (strings.HasPrefix(r.peek(1), "< ") || strings.HasPrefix(r.peek(1), "> ")):
		return c, false, errors.New("the diff has no context lines; regenerate it with \"diff -u\"")
	case strings.HasPrefix(line, "Only in ") && strings.Contains(line, ": ") && isSource(strings.TrimSpace(line)):
		return c, false, fmt.Errorf("%q: the file's content is missing; regenerate the diff with \"diff -N\"", strings.TrimSpace(line))
	case indentedFile().MatchString(line) && !r.mail && r.indentedHunk():
		return c, false, fmt.Errorf("line %d: the diff is indented; remove the indentation", r.at+1)
	case editorScript().MatchString(line) && r.at > 0 && strings.HasPrefix(r.lines[r.at-1], "diff "):
		return c, false, errors.New("the diff is an ed script; regenerate it with \"diff -u\"")
	case strings.HasPrefix(line, "@@@ -"):
		return c, false, fmt.Errorf("line %d: %s", r.at+1, merge)
	case strings.HasPrefix(line, "@@ -") && r.lostHunk():
		return c, false, fmt.Errorf("line %d: hunk without a file header", r.at+1)
	case r.diff && strayChange(line):
		return c, false, fmt.Errorf("line %d: changed line outside any hunk: the preceding @@ header is malformed or missing", r.at+1)
	case signature(line):
		r.diff = false // what follows is the sender's or a mailing list's
	case strings.HasPrefix(line, "Index: "): // what follows is for this file
		r.diff, r.mail = true, false
	case messageStart().MatchString(line):
		r.diff, r.mail = false, true
	case mailHeader().MatchString(line) && !r.diff:
		r.mail = true
	}
	r.at++
	return c, false, nil
}

// strayChange says that a line is one of a hunk.
func strayChange(line string) bool {
	return strings.HasPrefix(line, "+") || strings.HasPrefix(line, "-") && !signature(line) && !strings.HasPrefix(line, "---")
}

// signature is the line behind which a mail's signature stands.
func signature(line string) bool {
	line = strings.TrimRight(line, "\r\n")
	return line == "-- " || line == "--"
}

// lostHunk says that a hunk stands at the line, of nobody knows which file, and is not only
// mentioned in a text.
func (r *reader) lostHunk() bool {
	if r.diff || !r.mail && r.peek(1) != "" && strings.Contains(" +-", r.peek(1)[:1]) {
		return true
	}
	ahead := *r
	h, err := ahead.hunk()
	return err == nil && !slices.Equal(h.before, h.after)
}

// indentedHunk says that a hunk follows within the next lines, indented too.
func (r *reader) indentedHunk() bool {
	for n := 1; n < 8; n++ {
		if strings.HasPrefix(strings.TrimLeft(r.peek(n), " \t"), "@@ -") {
			return true
		}
	}
	return false
}

// gitFile reads a file's part of a git diff, from its first line, which names the file twice.
func (r *reader) gitFile(names string) (change, error) {
	c := change{}
	var old, fresh string // as plain diffs have them
	lines := 0            // where they stand
	changed := false      // the file's content, not only its name or mode
	for r.at++; r.at < len(r.lines); r.at++ {
		if name, ok := r.after("rename from "); ok {
			c.from, c.kind = unquote(name), rename
		} else if name, ok := r.after("copy from "); ok {
			c.from, c.kind = unquote(name), duplicate
		} else if name, ok := r.after("rename to "); ok {
			c.path = unquote(name)
		} else if name, ok := r.after("copy to "); ok {
			c.path = unquote(name)
		} else if name, ok := r.after("--- "); ok && strings.HasPrefix(r.peek(1), "+++ ") {
			old, _ = splitName(name)
			lines = r.at
		} else if name, ok := r.after("+++ "); ok && old != "" {
			fresh, _ = splitName(name)
			r.twoEnds = strings.HasSuffix(r.line(), "\r\n")
		} else if _, ok := r.after("new file mode "); ok {
			c.kind = create
		} else if _, ok := r.after("deleted file mode "); ok {
			c.kind = remove
		} else if !gitDetail(r.line()) {
			break
		} else {
			changed = changed || strings.HasPrefix(r.line(), "index ")
		}
	}
	if c.path == "" {
		if c.path = gitPath(names); c.path == "" {
			return c, fmt.Errorf("%q: cannot determine the file name", names)
		}
	}
	if old != "" && !namesPath(c, old, fresh) {
		r.at, old = lines, "" // another file's diff, as `diff -u` writes it
	}
	if old == nowhere {
		c.kind = create
	} else if old != "" && fresh == nowhere {
		c.kind = remove
	}
	if _, ok := r.after("GIT binary patch"); ok || strings.HasPrefix(r.line(), "Binary files ") {
		r.at++
		c.binary = true
		return c, nil
	}
	if err := r.hunks(&c); err != nil {
		return c, err
	}
	if c.from != "" && len(c.hunks) > 0 && old == "" {
		return c, fmt.Errorf("%s: cannot determine whether the hunks apply to this file or to %s", c.path, c.from)
	}
	empty := c.kind == create || c.kind == remove // has no lines to show
	if len(c.hunks) == 0 && (old != "" || changed && !empty) {
		return c, noHunk(c.path)
	}
	return c, nil
}

func noHunk(path string) error { return fmt.Errorf("%s: no hunk follows the file header", path) }

// namesPath says that the names before the hunks are those of the file.
func namesPath(c change, old, fresh string) bool {
	return (old == nowhere || strings.HasSuffix(old, cmp.Or(c.from, c.path))) && (fresh == nowhere || strings.HasSuffix(fresh, c.path))
}

// gitDetail says that a line between a file's name and its hunks tells what does not matter here.
func gitDetail(line string) bool {
	for _, word := range []string{"index ", "old mode ", "new mode ", "similarity index ", "dissimilarity index "} {
		if strings.HasPrefix(line, word) {
			return true
		}
	}
	return false
}

// plainFile reads a file's part of a diff as `diff -u` writes it.
func (r *reader) plainFile() (c change, err error) {
	before, _ := r.after("--- ")
	r.at++
	after, _ := r.after("+++ ")
	r.twoEnds = strings.HasSuffix(r.line(), "\r\n")
	r.at++
	old, _ := splitName(before)
	fresh, time := splitName(after)
	if c.path, err = plainPath(old, fresh); err != nil {
		return c, err
	}
	if err := r.hunks(&c); err != nil {
		return c, err
	}
	if len(c.hunks) == 0 {
		return c, noHunk(c.path)
	}
	first := c.hunks[0]
	switch {
	case old == nowhere || len(c.hunks) == 1 && first.at == 0 && len(first.before) == 0:
		c.kind = create
	case fresh == nowhere || len(c.hunks) == 1 && len(first.after) == 0 && never().MatchString(time):
		c.kind = remove
	}
	return c, nil
}

// never is the time that `diff -N` gives to files that are not there.
var never = lazy.Regexp(`^(1970-01-01|1969-12-31) `)

// maxFilled is how many empty lines may be missing at a diff's end, as for patch(1).
const maxFilled = 2

func (r *reader) hunks(c *change) error {
	if err := damagedHeader(r.line()); err != nil {
		return fmt.Errorf("line %d: %w", r.at+1, err)
	}
	for strings.HasPrefix(r.line(), "@@ -") {
		h, err := r.hunk()
		if err != nil {
			return fmt.Errorf("%s: hunk %s: %w", c.path, h.header, err)
		}
		c.hunks = append(c.hunks, h)
	}
	return nil
}

var hunkHeader = lazy.Regexp(`^@@ -(\d+)(?:,(\d+))? \+\d+(?:,(\d+))? @@`)

// hunk reads one with exactly as many lines as it says.
func (r *reader) hunk() (hunk, error) {
	h := hunk{header: strings.TrimSpace(r.line())}
	m := hunkHeader().FindStringSubmatch(r.line())
	if m == nil {
		return h, errors.New("malformed hunk header")
	}
	h.at = number(m[1], 0)
	old, fresh := number(m[2], 1), number(m[3], 1)
	start := r.at + 1
	for r.at++; len(h.before) < old || len(h.after) < fresh || strings.HasPrefix(r.line(), `\`); r.at++ {
		line := r.line()
		if text, two := strings.CutSuffix(line, "\r\n"); two && r.twoEnds {
			line = text + "\n"
		}
		if missing := old - len(h.before); r.at >= len(r.lines) && missing == fresh-len(h.after) && h.filled+missing <= maxFilled {
			line = "\n" // an editor took empty lines from the diff's end
			h.filled++
		}
		if line == "\n" || line == "\r\n" {
			line = " " + line // a mailer took the space
		}
		if line == "" || !strings.Contains(` +-\`, line[:1]) {
			return h, r.damagedHunk(start, "the hunk has fewer lines than its header states")
		}
		h.add(line[0], line[1:], strings.HasPrefix(r.peek(1), `\`))
	}
	if len(h.before) != old || len(h.after) != fresh || r.goesOn() {
		return h, r.damagedHunk(start, "the hunk's line counts do not match its header")
	}
	return h, nil
}

// add takes a line; cut says that the file ends with it, without a line end.
func (h *hunk) add(mark byte, text string, cut bool) {
	if cut {
		text = strings.TrimSuffix(text, "\n")
	}
	if mark == ' ' || mark == '-' {
		h.before = append(h.before, text)
	}
	if mark == ' ' || mark == '+' {
		h.after = append(h.after, text)
	}
}

// goesOn says that more changed lines stand behind a hunk. The line "-- " ends a mail.
func (r *reader) goesOn() bool {
	line := r.line()
	return strings.HasPrefix(line, "+") || strings.HasPrefix(line, " ") || strings.HasPrefix(line, "-") && !strings.HasPrefix(line, "--")
}

func number(text string, missing int) int {
	if n, err := strconv.Atoi(text); err == nil {
		return n
	}
	return missing
}
