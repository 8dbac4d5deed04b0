package standalone

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/model/pattern"
	"github.com/afloat-project/afloat/internal/model/restart"
)

// Pattern matches names of binary packages.
type Pattern struct {
	text string
	re   *regexp.Regexp // nil for a name with wildcards, of which a host may have thousands
}

// ParsePattern reads a name with the wildcards * and ?, or a regular expression between slashes.
func ParsePattern(text string) (Pattern, error) {
	switch {
	case len(text) > 2 && text[0] == '/' && text[len(text)-1] == '/':
		re, err := regexp.Compile(text[1 : len(text)-1])
		if err != nil {
			return Pattern{}, fmt.Errorf("invalid pattern %.80q: %w", text, err)
		}
		return Pattern{text, re}, nil
	case strings.Contains(text, "-.*"): // as a wildcard, it would match nothing
		return Pattern{}, fmt.Errorf("invalid pattern %.80q: write * instead of .*, or put a regular expression between slashes", text)
	case restart.CheckPackage(text) != nil:
		return Pattern{}, fmt.Errorf("invalid pattern %.80q: expected a package name, a pattern such as linux-*, or a regular expression such as /^(lib)?xen/%s", text, pattern.Hint(text))
	}
	return Pattern{text: text}, nil
}

func (p Pattern) match(name string) bool {
	if p.re != nil {
		return p.re.MatchString(name)
	}
	return pattern.Match(p.text, name)
}

// Warning describes an entry of the list key that is in another program's syntax, or returns "".
func (p Pattern) Warning(key string) string {
	if p.re != nil {
		return ""
	}
	return pattern.Warning(key, p.text)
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
		if p.match(name) {
			return true
		}
	}
	return false
}

// maxIdle is the number of warnings after which Idle stops.
const maxIdle = 10

// Idle describes the entries of the list key that match no installed package. It leaves out those that have a Warning.
func (all Patterns) Idle(key string, installed pattern.Packages) (warnings []string) {
	for _, p := range all {
		switch {
		case len(warnings) == maxIdle:
			return warnings
		case p.Warning(key) != "" || slices.ContainsFunc(installed.Names, p.match):
		case p.re != nil:
			warnings = append(warnings, fmt.Sprintf("%s entry %q matches no %s", key, p.text, installed.Noun))
		default:
			warnings = append(warnings, installed.Idle(key, p.text, all.Match))
		}
	}
	return warnings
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
			if err == nil && p.match(name) {
				return true
			}
		}
	}
	return false
}
