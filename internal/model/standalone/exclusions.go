package standalone

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/afloat-project/afloat/internal/model/restart"
)

// Pattern matches names of binary packages.
type Pattern struct {
	text string
	re   *regexp.Regexp
}

// ParsePattern reads a name with the wildcards * and ?, or a regular expression between slashes.
func ParsePattern(text string) (Pattern, error) {
	var expr string
	switch {
	case len(text) > 2 && text[0] == '/' && text[len(text)-1] == '/':
		expr = text[1 : len(text)-1]
	case strings.Contains(text, "-.*"): // as a wildcard, it would match nothing
		return Pattern{}, fmt.Errorf("invalid pattern %.80q: write * instead of .*, or put a regular expression between slashes", text)
	case restart.CheckPackage(text) == nil:
		expr = GlobExpr(text)
	default:
		return Pattern{}, fmt.Errorf("invalid pattern %.80q: expected a package name, a pattern such as linux-*, or a regular expression such as /^(lib)?xen/", text)
	}
	re, err := regexp.Compile(expr)
	if err != nil {
		return Pattern{}, fmt.Errorf("invalid pattern %.80q: %w", text, err)
	}
	return Pattern{text, re}, nil
}

// GlobExpr returns the regular expression for a shell pattern. Its wildcards also match slashes.
func GlobExpr(glob string) string {
	wildcards := strings.NewReplacer(`\\`, `\\`, `\*`, `.*`, `\?`, `.`, `\[!`, `[^`, `\[`, `[`, `\]`, `]`)
	return "^" + wildcards.Replace(regexp.QuoteMeta(glob)) + "$"
}

// Patterns match a name if one of them does.
type Patterns []Pattern

// Match reports whether a pattern matches a name.
func (all Patterns) Match(name string) bool {
	for _, p := range all {
		if p.re.MatchString(name) {
			return true
		}
	}
	return false
}

// Strings returns the patterns as they were written.
func (all Patterns) Strings() (texts []string) {
	for _, p := range all {
		texts = append(texts, p.text)
	}
	return texts
}

// Exclusions are the packages that a host neither updates nor installs, with or without a server.
type Exclusions struct {
	Exclude Patterns
	// Only excludes all other packages, unless it is empty.
	Only Patterns
}

// Excludes reports whether a binary package must stay as it is.
func (e Exclusions) Excludes(name string) bool {
	unlisted := len(e.Only) > 0 && !e.Only.Match(name)
	return unlisted || e.Exclude.Match(name)
}

// Spares reports whether the host's exclusions, as text in its restart rules, keep a service from being restarted.
func Spares(rules restart.Rules, s *restart.Service) bool {
	if s.Exempt != "" || s.Always || len(s.After) > 0 {
		return false
	}
	for _, text := range rules.Excluded {
		p, err := ParsePattern(text)
		for _, name := range s.Owners {
			if err == nil && p.re.MatchString(name) {
				return true
			}
		}
	}
	return false
}
