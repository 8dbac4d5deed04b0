package standalone

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/afloat-project/afloat/internal/base/nearest"
)

// Archive describes one of apt's package lists by the fields of its Release file.
type Archive struct{ Origin, Label, Suite, Codename, Component, Site string }

func (a Archive) field(key string) (value string, known bool) {
	switch strings.ToLower(key) {
	case "o", "origin":
		return a.Origin, true
	case "l", "label":
		return a.Label, true
	case "a", "archive", "suite":
		return a.Suite, true
	case "n", "codename":
		return a.Codename, true
	case "c", "component":
		return a.Component, true
	case "site":
		return a.Site, true
	}
	return "", false
}

// Origin selects archives by conditions that must all hold: "origin=Debian,codename=${distro_codename}-*".
// The codename is filled in at each run, so that the host keeps its updates after a release upgrade.
type Origin string

// Validate rejects an unknown key or variable, and a malformed pattern.
func (o Origin) Validate() error {
	if o != "" && !strings.ContainsAny(string(o), "=,:$") { // as in a policy, where it names only third parties
		key := "origin="
		if strings.Contains(string(o), ".") {
			key = "site="
		}
		return fmt.Errorf("invalid origin %.120q: expected KEY=VALUE; write %.130q", o, key+string(o))
	}
	if _, err := o.match(Archive{}, ""); err != nil {
		return fmt.Errorf("invalid origin %.120q: %w", o, err)
	}
	return nil
}

func (o Origin) match(a Archive, codename string) (bool, error) {
	const comma = "\x00" // stands for an escaped one
	text := strings.NewReplacer(`\,`, comma, "${distro_codename}", codename).Replace(string(o))
	all := true
	for _, condition := range strings.Split(text, ",") {
		key, glob, found := strings.Cut(condition, "=")
		value, known := a.field(strings.TrimSpace(key))
		if !found || !known {
			return false, fmt.Errorf("%.40q is not KEY=VALUE with the key origin, label, suite, codename, component or site", condition)
		}
		if strings.Contains(glob, "$") {
			return false, fmt.Errorf("%.40q has a variable other than ${distro_codename}", glob)
		}
		matches, err := regexp.MatchString(GlobExpr(strings.ReplaceAll(strings.TrimSpace(glob), comma, ",")), value)
		if err != nil {
			return false, err
		}
		all = all && matches
	}
	return all, nil
}

// Matches reports whether the origin selects an archive, on a host with the given codename.
func (o Origin) Matches(a Archive, codename string) bool {
	matches, _ := o.match(a, codename) // an invalid origin matches nothing
	return matches
}

// Meant returns a hint with a spelling of the origin that selects one of some archives, or "".
// It corrects the letter case or one slip in each value.
func (o Origin) Meant(archives []Archive, codename string) string {
	for _, a := range archives {
		conditions := strings.Split(string(o), ",")
		for i, condition := range conditions {
			key, value, _ := strings.Cut(condition, "=")
			has, _ := a.field(strings.TrimSpace(key))
			if nearest.OneSlip(strings.ToLower(value), strings.ToLower(has)) {
				conditions[i] = key + "=" + has
			}
		}
		if meant := Origin(strings.Join(conditions, ",")); meant.Matches(a, codename) {
			return nearest.Hint(string(meant))
		}
	}
	return ""
}

// Continues reports whether the origin could be one more condition of another, because that lacks its key.
func (o Origin) Continues(other Origin) bool {
	names := Archive{"origin", "label", "suite", "codename", "component", "site"}
	keyOf := func(condition string) string {
		key, _, _ := strings.Cut(condition, "=")
		name, _ := names.field(strings.TrimSpace(key))
		return name
	}
	return keyOf(string(o)) != keyOf(string(other))
}

// Allows reports whether one of the origins selects an archive, on a host with the given codename.
func (s Selection) Allows(a Archive, codename string) bool {
	for _, o := range s.Origins {
		if o.Matches(a, codename) {
			return true
		}
	}
	return false
}
