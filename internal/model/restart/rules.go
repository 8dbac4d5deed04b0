package restart

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// Rules are the restart rules of a policy or of a host. All entries are patterns with the wildcards * and ?.
type Rules struct {
	Never  []string  `json:"never,omitempty" since:"2"`
	Always []Trigger `json:"always,omitempty" since:"2"`
	// Excluded is the policy's packages.exclude.
	Excluded []string `json:"excluded,omitempty" since:"2"`
}

// Trigger restarts a unit when one of the packages changes. Without packages, it restarts the unit whenever it may run old code.
type Trigger struct {
	Unit     string   `json:"unit,omitempty" since:"2"`
	Packages []string `json:"packages,omitempty" since:"2"`
}

// MaxRules limits Never, Always and the packages of each Trigger.
const MaxRules = 64

// Explicit reports whether the rules name units, so that an agent which would ignore them must not get the order.
func (r Rules) Explicit() bool { return len(r.Never)+len(r.Always) > 0 }

// IsZero reports whether there are no rules.
func (r Rules) IsZero() bool { return !r.Explicit() && len(r.Excluded) == 0 }

// Equal reports whether two sets of rules are the same.
func (r Rules) Equal(o Rules) bool {
	return slices.Equal(r.Never, o.Never) && slices.Equal(r.Excluded, o.Excluded) &&
		slices.EqualFunc(r.Always, o.Always, func(a, b Trigger) bool { return a.Unit == b.Unit && slices.Equal(a.Packages, b.Packages) })
}

var (
	unitPattern    = lazy.Regexp(`^[A-Za-z0-9*?][A-Za-z0-9:_.@\\*?-]{0,200}$`)
	packagePattern = lazy.Regexp(`^[A-Za-z0-9_.+*?-]{1,200}$`)
)

// CheckUnit rejects text that can match no service.
func CheckUnit(pattern string) error {
	if !unitPattern().MatchString(pattern) {
		return errors.New("expected the name of one service, or a pattern such as postgresql*")
	}
	if slices.Contains([]string{".socket", ".timer", ".path", ".target", ".slice", ".mount"}, path.Ext(pattern)) {
		return fmt.Errorf("only services run code; name the service, such as %s.service", strings.TrimSuffix(pattern, path.Ext(pattern)))
	}
	return nil
}

// CheckPackage rejects text that can match no package.
func CheckPackage(pattern string) error {
	if !packagePattern().MatchString(pattern) {
		return errors.New("expected the name of one package, or a pattern such as python3-*")
	}
	return nil
}

// Validate rejects too many rules, and invalid patterns.
func (r Rules) Validate() error {
	units, names, longest := slices.Clone(r.Never), slices.Clone(r.Excluded), max(len(r.Never), len(r.Always))
	for _, t := range r.Always {
		units, names, longest = append(units, t.Unit), append(names, t.Packages...), max(longest, len(t.Packages))
	}
	if longest > MaxRules {
		return fmt.Errorf("too many restart rules: %d (limit: %d)", longest, MaxRules)
	}
	for _, unit := range units {
		if err := CheckUnit(unit); err != nil {
			return fmt.Errorf("unit %.80q: %w", unit, err)
		}
	}
	for _, name := range names {
		if err := CheckPackage(name); err != nil {
			return fmt.Errorf("package %.80q: %w", name, err)
		}
	}
	return nil
}

// matches treats a backslash as itself, because escaped unit names have them.
func matches(pattern, name string) bool {
	ok, _ := path.Match(strings.ReplaceAll(pattern, `\`, `\\`), name) // a malformed pattern matches nothing
	return ok
}

func matchesAny(patterns, names []string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return matches(pattern, name) })
	})
}

// Named reports whether a pattern means the service: by any of its names, with or without
// ".service", or by the template of which it is an instance.
func (s *Service) Named(pattern string) bool {
	named := func(name string) bool {
		template, _, instance := strings.Cut(name, "@")
		short := strings.TrimSuffix(pattern, ".service")
		return matches(pattern, name) || matches(short+".service", name) || instance && matches(short, template+"@")
	}
	return named(s.Unit) || slices.ContainsFunc(s.Aliases, named)
}

// triggers returns whether an entry of Always without packages names the service, and the packages of the others that do.
func (r Rules) triggers(s *Service) (always bool, after []string) {
	for _, t := range r.Always {
		if s.Named(t.Unit) {
			always, after = always || len(t.Packages) == 0, append(after, t.Packages...)
		}
	}
	return always, after
}
