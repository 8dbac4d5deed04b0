package logs

import (
	"bytes"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/model/signals"
	"github.com/afloat-project/afloat/internal/model/software"
)

// field is what a variable of an access log stands for.
type field int

const (
	other field = iota
	request
	method
	target
	status
	size
	host
	stamp
	agent
	fields
)

// The notations of the variables. The one group that matches is the name.
var (
	nginxVariable  = lazy.Regexp(`\$\{(\w+)\}|\$(\w+)`)
	apacheVariable = lazy.Regexp(`%[!0-9,<>]*((?:\{[^}]*\})?[a-zA-Z])`)
)

func fieldOf(variable string) field {
	if strings.HasPrefix(variable, "{") {
		variable = strings.ToLower(variable) // the name of a header
	}
	switch variable {
	case "request", "r":
		return request
	case "request_method", "m":
		return method
	case "request_uri", "uri", "U":
		return target
	case "status", "s":
		return status
	case "body_bytes_sent", "bytes_sent", "b", "B", "O":
		return size
	case "host", "http_host", "server_name", "v", "V", "{host}i":
		return host
	case "time_local", "time_iso8601", "msec", "t":
		return stamp
	case "http_user_agent", "{user-agent}i":
		return agent
	}
	return other
}

// layout is a line as a prefix, and variables that each end at a text.
type layout struct {
	prefix []byte
	parts  []part
}

type part struct {
	field field
	until []byte
}

func layoutOf(format string, notation *regexp.Regexp) (l layout, usable bool) {
	var has [fields]bool
	texts := notation.Split(format, -1)
	for i, match := range notation.FindAllStringSubmatch(format, -1) {
		p := part{fieldOf(strings.Join(match[1:], "")), []byte(texts[i+1])}
		if has[p.field] { // the first counts
			p.field = other
		}
		// Of two variables in a row, as in "%U%q", the first gets both.
		if last := len(l.parts) - 1; last >= 0 && len(l.parts[last].until) == 0 {
			l.parts[last].until = p.until
			continue
		}
		l.parts, has[p.field] = append(l.parts, p), true
	}
	l.prefix = []byte(texts[0])
	return l, has[status] && (has[request] || has[target])
}

// split reports whether a line has the layout.
func (l layout) split(line []byte) (values [fields][]byte, fits bool) {
	line, fits = bytes.CutPrefix(line, l.prefix)
	for _, p := range l.parts {
		end := len(line)
		if len(p.until) > 0 {
			end = indexAfter(line, p)
		}
		if end < 0 || !fits {
			return values, false
		}
		values[p.field], line = line[:end], line[end+len(p.until):]
	}
	return values, fits
}

// indexAfter returns the end of a value, or -1. It passes over escaped quotes, and the space in Apache's time.
func indexAfter(line []byte, p part) int {
	from := 0
	if p.field == stamp && bytes.HasPrefix(line, []byte("[")) {
		from = bytes.IndexByte(line, ']') + 1
	}
	for {
		i := bytes.Index(line[from:], p.until)
		if i < 0 {
			return -1
		}
		before := line[:from+i]
		if isEscaped := p.until[0] == '"' && (len(before)-len(bytes.TrimRight(before, `\`)))%2 == 1; !isEscaped {
			return from + i
		}
		from += i + 1
	}
}

// clock parses the times of an access log. Many lines in a row have the same.
type clock struct {
	text string
	at   time.Time
}

func (c *clock) read(value []byte) (at time.Time, valid bool) {
	if string(value) != c.text {
		c.text, c.at = string(value), time.Time{}
		if t, err := time.Parse("02/Jan/2006:15:04:05 -0700", strings.Trim(c.text, "[]")); err == nil {
			c.at = t
		} else if t, err := time.Parse(time.RFC3339, c.text); err == nil {
			c.at = t
		} else if seconds, err := strconv.ParseFloat(c.text, 64); err == nil {
			c.at = time.Unix(int64(seconds), 0)
		}
	}
	return c.at, !c.at.IsZero()
}

var methods = []string{"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "PROPFIND", "REPORT"}

// ownAgent begins the user agent of afloat's own checks.
const ownAgent = "afloat"

func (s Source) accessParser() (parser, error) {
	notation := nginxVariable()
	if s.Format == software.ApacheAccess {
		notation = apacheVariable()
	}
	l, usable := layoutOf(s.Layout, notation)
	if !usable {
		return nil, errFormat
	}
	var times clock
	return func(line []byte, at time.Time) (e signals.Event, counts, known bool) {
		v, fits := l.split(line)
		code, err := strconv.Atoi(string(v[status]))
		if fits && len(v[stamp]) > 0 {
			at, fits = times.read(v[stamp])
		}
		if !fits || err != nil {
			return e, false, false
		}
		byClient := code == 501 || code == 505 || slices.Contains(s.Refusals, code)
		fails := code/100 == 5 && !byClient
		if isOutcome := fails || code/100 == 2; !isOutcome || bytes.HasPrefix(v[agent], []byte(ownAgent)) {
			return e, false, true
		}
		name, account := s.nameOf(v)
		e = signals.Event{Subject: signals.Subject{Kind: signals.Requests, Unit: s.Unit, Name: name}, Client: signals.Client{User: account, From: account}, At: at}
		if fails {
			e.Outcome, e.Cause = signals.Failed, "status "+string(v[status])
		}
		if sharesPath := len(s.Sites) > 1 && s.siteOf(v[host]) == ""; sharesPath {
			n, _ := strconv.Atoi(string(v[size])) // it is "-" for none
			e.Size = max(n, 1)
		}
		return e, e.Name != "", true
	}, nil
}

// siteOf returns a configured name, or "". A client can send any.
func (s Source) siteOf(logged []byte) string {
	if len(s.Sites) == 1 {
		return s.Sites[0]
	}
	name, _, _ := bytes.Cut(logged, []byte(":"))
	if i, found := slices.BinarySearch(s.Sites, strings.ToLower(string(name))); found {
		return s.Sites[i]
	}
	return ""
}

// nameOf returns a name such as "GET shop.example/cart", or "" for a request that has none. account is that of appendPath.
func (s Source) nameOf(v [fields][]byte) (_, account string) {
	verb, path := v[method], v[target]
	if len(v[request]) > 0 {
		verb, path, _ = bytes.Cut(v[request], []byte(" "))
	}
	knownVerb := len(verb) == 0 || slices.Contains(methods, string(verb))
	if !knownVerb || !bytes.HasPrefix(path, []byte("/")) {
		return "", ""
	}
	name := make([]byte, 0, maxName)
	if len(verb) > 0 {
		name = append(append(name, verb...), ' ')
	}
	name, account = appendPath(append(name, s.siteOf(v[host])...), path)
	return string(name[:min(len(name), maxName)]), account
}

const (
	maxName = 120 // bytes
	// maxWord is the length of the longest segment that is not taken for a token.
	maxWord = 32
)

// accounts are the segments after which a user's name is likely.
var accounts = []string{"u", "user", "users", "profile", "profiles", "people", "member", "members", "author", "files", "principals", "calendars", "addressbooks"}

// appendPath leaves out the query, and writes * for a segment that may be an ID, a token or a user's name.
// That keeps those on the host, and counts the pages of one kind together. account is a word that it has
// taken for a user's name. That may also be a page, as in /user/login, so each is counted by itself.
func appendPath(name, path []byte) (_ []byte, account string) {
	if end := bytes.IndexAny(path, " ?#;&"); end >= 0 {
		path = path[:end]
	}
	var previous []byte
	for segment := range bytes.SplitSeq(path[1:], []byte("/")) {
		if len(name) >= maxName {
			break
		}
		isAccount := len(segment) > 0 && slices.Contains(accounts, string(previous))
		if previous = segment; !isWord(segment) {
			segment = []byte("*")
		} else if isAccount {
			account, segment = string(segment), []byte("*")
		}
		name = append(append(name, '/'), segment...)
	}
	return name, account
}

// isWord reports whether a segment is a plain name, such as "cart.php" or "v2".
func isWord(segment []byte) bool {
	digits := 0
	for _, c := range segment {
		switch lower := c | 0x20; {
		case '0' <= c && c <= '9':
			digits++
		case (lower < 'a' || lower > 'z') && !strings.ContainsRune("._-", rune(c)):
			return false
		}
	}
	isNumber := digits > 0 && digits == len(segment)
	return !isNumber && digits <= 3 && len(segment) <= maxWord
}
