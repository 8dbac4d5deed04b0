package signals

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

// Skip is the host setting skip-signals: patterns of services, and names of kinds.
type Skip []string

// Validate returns an error for a pattern that can match nothing.
func (patterns Skip) Validate() error {
	for _, pattern := range patterns {
		if _, err := path.Match(pattern, ""); err != nil || strings.TrimSpace(pattern) == "" {
			return fmt.Errorf(`%q: expected a service such as nginx, a pattern such as "php*", or a kind of signal`, pattern)
		}
	}
	return nil
}

// Has reports whether the administrator has turned a subject off.
func (patterns Skip) Has(s Subject) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		byUnit, _ := path.Match(pattern, s.Unit) // Validate reports a malformed pattern
		byName, _ := path.Match(pattern, strings.TrimSuffix(s.Unit, path.Ext(s.Unit)))
		return byUnit || byName || pattern == string(s.Kind)
	})
}

// HasKind reports whether a kind is turned off for every service.
func (patterns Skip) HasKind(k Kind) bool {
	return slices.Contains(patterns, "*") || slices.Contains(patterns, string(k))
}
