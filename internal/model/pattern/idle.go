package pattern

import (
	"fmt"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/nearest"
	"github.com/afloat-project/afloat/internal/model/restart"
)

// Packages are the names with which a list of patterns is compared.
type Packages struct {
	// Noun says what one of them is, such as "pending update".
	Noun string
	// Names are sorted.
	Names []string
}

// Idle describes an entry of the list key that matches none of the packages, with those that it probably
// stands for, or returns "". An entry in another program's syntax is also described if it matches only
// some of those. listed reports whether any entry of the list matches a name.
func (all Packages) Idle(key, entry string, listed func(name string) bool) string {
	glob, why := meant(entry)
	prefix := strings.TrimRight(strings.ToLower(strings.ReplaceAll(glob, ".*", "*")), "-*") + "*"
	var missed []string
	for _, name := range all.Names {
		if Match(prefix, strings.ToLower(name)) && !listed(name) {
			missed = append(missed, name)
		}
	}
	text := fmt.Sprintf("%s entry %q", key, entry)
	if why != "" {
		text += fmt.Sprintf(" (%s; write %q)", why, glob)
	}
	switch matches := slices.ContainsFunc(all.Names, func(name string) bool { return Match(entry, name) }); {
	case !matches && len(missed) > 0:
		return fmt.Sprintf("%s matches no %s, not even %s", text, all.Noun, humanize.List(missed, 5, len(missed)))
	case !matches:
		return withHint(text+" matches no "+all.Noun, nearest.Name(entry, all.Names))
	case why != "" && len(missed) > 0:
		return fmt.Sprintf("%s matches only some %ss, not %s", text, all.Noun, humanize.List(missed, 5, len(missed)))
	}
	return ""
}

// IdleTriggers describes the packages of restarts.always that match none of the packages.
func (all Packages) IdleTriggers(rules restart.Rules) (warnings []string) {
	for _, t := range rules.Always {
		listed := func(name string) bool {
			return slices.ContainsFunc(t.Packages, func(entry string) bool { return Match(entry, name) })
		}
		for _, entry := range t.Packages {
			if text := all.Idle(TriggerKey, entry, listed); text != "" && !slices.Contains(warnings, text) {
				warnings = append(warnings, text)
			}
		}
	}
	return warnings
}

// TriggerKey names the lists of packages in restarts.always.
const TriggerKey = "restarts.always packages"

// IdleUnits describes the units of some rules that match none of the running services. where ends
// the sentence, such as "on this host".
func IdleUnits(rules restart.Rules, running []restart.Service, where string) (warnings []string) {
	entries := slices.Clone(rules.Never)
	for _, t := range rules.Always {
		entries = append(entries, t.Unit)
	}
	runs := func(entry string) bool {
		return slices.ContainsFunc(running, func(s restart.Service) bool { return s.Named(entry) })
	}
	for _, entry := range slices.DeleteFunc(entries, runs) {
		text := fmt.Sprintf("%q in restarts matches no running service %s", entry, where)
		if glob, why := meant(entry); why != "" && runs(glob) {
			warnings = append(warnings, fmt.Sprintf("%s: %s; write %q", text, why, glob))
			continue
		}
		var units []string
		for i := range running {
			units = append(units, running[i].Unit)
		}
		warnings = append(warnings, withHint(text, nearest.Name(entry, units)))
	}
	return warnings
}

func withHint(text, hint string) string {
	if hint == "" {
		return text
	}
	return text + "; " + hint
}
