package fleet

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/humanize"
)

// valuesByKey has the values that hosts have for each key that a term excludes by, or lists several values of.
type valuesByKey map[string]map[string]bool

// warning describes an excluded value that no host has, with the values that hosts do have. In a list
// of wanted values, it describes only a missing name or a probable typo: a list may be wider than the fleet.
func (all valuesByKey) warning(t Term) string {
	if !t.hidesTypos() || len(all[t.Key]) == 0 {
		return ""
	}
	have, folded := slices.Sorted(maps.Keys(all[t.Key])), map[string]bool{}
	for _, v := range have {
		folded[strings.ToLower(v)] = true
	}
	missing := slices.DeleteFunc(slices.Clone(t.Values), func(v string) bool { return folded[strings.ToLower(v)] })
	for _, v := range missing[:min(len(missing), maxWarnings)] {
		switch hint := t.nearest(v, all[t.Key]); {
		case t.Op == OpNotIn:
			return withHint(fmt.Sprintf("warning: selector term %s spares no host with %s=%s: hosts have %s", t, t.Key, v, humanize.List(have, 10, len(have))), hint)
		case t.Key == "name", hint != "" && !IsFact(t.Key):
			return withHint(fmt.Sprintf("warning: selector term %s: no host has %s=%s", humanize.Truncate(t.String(), 200), t.Key, v), hint)
		}
	}
	return ""
}

// hidesTypos reports whether a term with a mistyped value still matches hosts.
func (t Term) hidesTypos() bool { return t.Op == OpNotIn || len(t.Values) > 1 }

var (
	yesNo = map[string]string{"true": "true", "yes": "true", "on": "true", "1": "true", "enabled": "true", "false": "false", "no": "false", "off": "false", "0": "false", "disabled": "false"}
	// reportedAs maps common spellings of a fact's values to those that hosts report.
	reportedAs = map[string]map[string]string{
		"host.arch":          {"amd64": "amd64", "x86_64": "amd64", "x86-64": "amd64", "x64": "amd64", "arm64": "arm64", "aarch64": "arm64"},
		"host.os":            {"debian": "debian", "ubuntu": "ubuntu", "rhel": "rhel", "redhat": "rhel", "alma": "almalinux"},
		"host.secure-boot":   yesNo,
		"host.reboot-needed": yesNo,
	}
)

// FactWarnings describes the values of facts that no host of any fleet reports.
func FactWarnings(selectors []Selector) (out []string) {
	for _, s := range selectors {
		for _, t := range s.terms {
			for _, v := range t.Values {
				meant := reportedAs[t.Key][strings.ToLower(v)]
				if meant == "" || slices.Contains(t.Values, meant) || len(out) == maxWarnings {
					continue
				}
				if w := fmt.Sprintf("warning: selector term %s: hosts report %s, never %s", t, meant, v); !slices.Contains(out, w) {
					out = append(out, w)
				}
			}
		}
	}
	return out
}
