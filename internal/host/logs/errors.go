package logs

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/model/signals"
	"github.com/afloat-project/afloat/internal/model/software"
	"github.com/afloat-project/afloat/internal/model/wire"
)

const (
	maxKinds = 3
	// Sizes in bytes: as much of a line as is looked at, as much as is shown, and what is read of a file in each direction.
	maxLine     = 600
	maxKind     = 240
	errorBudget = 2 * window
	// maxErrorFiles bounds the files for one hint, and errorRecords the records of the journal in each direction.
	maxErrorFiles = 8
	errorRecords  = 300
)

var errorWords = []string{"error", "fatal", "panic", "exception", "[crit", ":crit", "[alert", "[emerg", "segfault", "exited on signal", "exit signal", "failed", "cannot", "not found"}

// clientWords mark what a web server logs about a request that it refuses. Such a line has the client's own text.
var clientWords = []string{`open() "`, "file does not exist", "not found or unable to stat", "is forbidden", "access forbidden", "client denied", "limiting "}

func isError(line string) bool {
	lower := strings.ToLower(line)
	has := func(word string) bool { return strings.Contains(lower, word) }
	return slices.ContainsFunc(errorWords, has) && !slices.ContainsFunc(clientWords, has)
}

// masks take out of a line what differs between two of one kind, and what tells of a client. They apply in this order.
var masks = []struct {
	pattern func() *regexp.Regexp
	with    string
}{
	{lazy.Regexp(`(?:, client: |, referer: |\(request: ).*`), ""}, // what nginx, Apache and php-fpm add about the request
	{lazy.Regexp(`^\[?(?:[A-Z][a-z]{2} |\d\d-[A-Z][a-z]{2})*[-\d/:.T ]*\d\]? |\[(?:pid|client|remote) [^]]*\] `), ""},
	{lazy.Regexp(`Got error '(.*?)'?$`), "$1"}, // Apache quotes all that PHP has printed
	{lazy.Regexp(`\?[^\s"]+`), ""},
	{lazy.Regexp(`(?i)\b((?:user(?:name)?|account|set_id|[a-z]+ for(?: (?:invalid )?user)?)[ =:]+|login[ =])\S+`), "$1*"},
	{lazy.Regexp(`\B'[^']*'|<[^>]*>|\S+@\S+|/(?:home/|~)[^/\s]+|\S+%[0-9a-fA-F]{2}\S*`), "*"},
	{lazy.Regexp(`\b\([^)]+\)`), "(*)"}, // as in imap(alice)
	{lazy.Regexp(`\b[0-9a-fA-F]*:[0-9a-fA-F]*:[0-9a-fA-F:]*[0-9a-fA-F]\b|\b[0-9a-f]{8,}\b|\b\d+(?:\.\d+){3}\b|\b\d{3,}\b|\*\d+\b|\b\d+#\d+\b`), "N"},
}

// kindOf returns a line as it may be shown.
func kindOf(line string) string {
	for _, m := range masks {
		line = m.pattern().ReplaceAllString(line, m.with)
	}
	return humanize.Truncate(wire.Line(strings.TrimSpace(line), maxLine), maxKind)
}

// keyOf returns what two lines of one kind have in common.
func keyOf(kind string) string {
	return strings.Map(func(c rune) rune {
		if '0' <= c && c <= '9' || c == 'N' {
			return -1
		}
		return c
	}, kind)
}

// Errors are the new kinds of error lines of a service.
type Errors struct {
	// Kinds are the most frequent, without what tells of a client.
	Kinds []string
	// Files are those of packages that the lines name.
	Files []string
}

// packagedFile matches the path of a file with a suffix, below a directory that only packages write to.
var packagedFile = lazy.Regexp(`/(?:usr|lib|lib64)/[\w+@/.-]*\.\w+`)

const maxFiles = 50

// NewErrors returns the kinds of error lines that a subject's service has logged since a change began, and not before.
// All the logs of errors of web servers count for a request.
func (r Reader) NewErrors(ctx context.Context, sources []Source, of signals.Subject, began time.Time) (found Errors) {
	known, counts := map[string]bool{}, map[string]int{}
	before := func(line []byte) {
		if text := string(line[:min(len(line), maxLine)]); isError(text) {
			known[keyOf(kindOf(text))] = true
		}
	}
	after := func(line []byte) {
		text := string(line[:min(len(line), maxLine)])
		for _, name := range packagedFile().FindAllString(text, maxFiles) {
			if isNew := !slices.Contains(found.Files, name); isNew && len(found.Files) < maxFiles && !strings.Contains(name, "..") {
				found.Files = append(found.Files, name)
			}
		}
		if !isError(text) {
			return
		}
		kind := kindOf(text)
		if counts[keyOf(kind)]++; counts[keyOf(kind)] == 1 {
			found.Kinds = append(found.Kinds, kind)
		}
	}
	files := slices.DeleteFunc(slices.Clone(sources), func(s Source) bool {
		ofSites, ofLogins := s.Format == software.SiteErrors && of.Kind == signals.Requests, s.Format == software.LoginErrors && s.Unit == of.Unit
		concerns := ofSites || ofLogins
		return !concerns || s.At.isEnd(s.File)
	})
	for _, s := range files[:min(len(files), maxErrorFiles)] {
		s.At.readBefore(s.File, errorBudget, before)
		_ = s.At.readNew(s.File, errorBudget, after) // a hint does without
	}
	query := []string{"--reverse", fmt.Sprint("--lines=", errorRecords), "_SYSTEMD_UNIT=" + of.Unit}
	earlier, _, _ := r.records(ctx, began.Add(-pastAge), append(query, fmt.Sprintf("--until=@%d", began.Unix()))...)
	later, _, _ := r.records(ctx, began, query...)
	for _, rec := range earlier {
		before([]byte(rec.Message))
	}
	for _, rec := range later {
		after([]byte(rec.Message))
	}
	found.Kinds = slices.DeleteFunc(found.Kinds, func(kind string) bool { return known[keyOf(kind)] })
	slices.SortStableFunc(found.Kinds, func(a, b string) int { return counts[keyOf(b)] - counts[keyOf(a)] })
	found.Kinds = found.Kinds[:min(len(found.Kinds), maxKinds)]
	return found
}

// isEnd reports whether a file has nothing after the position.
func (p Position) isEnd(path string) bool {
	var end Position
	end.moveToEnd(path)
	return end.Inode == p.Inode && end.Offset == p.Offset
}
