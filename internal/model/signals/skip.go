package signals

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/nearest"
)

// Skip is the host setting skip-signals: patterns of services, and names of kinds.
type Skip []string

// Validate returns an error for a pattern that can match nothing.
func (patterns Skip) Validate() error {
	for _, pattern := range patterns {
		if _, err := path.Match(pattern, ""); err != nil || pattern == "" || strings.ContainsAny(pattern, " \t") {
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

// Unmatched returns a warning for each entry that is no kind, and matches none of the running services.
func (patterns Skip) Unmatched(units []string) (warnings []string) {
	var known []string
	for _, k := range Kinds() {
		known = append(known, string(k))
	}
	for _, unit := range units {
		known = append(known, unit, strings.TrimSuffix(unit, path.Ext(unit)))
	}
	for _, pattern := range patterns {
		if slices.ContainsFunc(known, func(name string) bool { matches, _ := path.Match(pattern, name); return matches }) {
			continue
		}
		// One file may serve many kinds of host, so only what is near a known name is a mistake.
		if hint := nearest.DidYouMean(pattern, known); hint != "" {
			warnings = append(warnings, fmt.Sprintf("skip-signals entry %q is no kind of signal and no running service; %s", pattern, hint))
		}
	}
	return warnings
}

// HasKind reports whether a kind is turned off for every service.
func (patterns Skip) HasKind(k Kind) bool {
	return slices.Contains(patterns, "*") || slices.Contains(patterns, string(k))
}
