package fleet

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
)

// maxWarnings keeps a long selector from filling the screen.
const maxWarnings = 10

// Warnings describes the terms of selectors that probably do not do what their author meant:
// an exclusion by a key or value that no host has, and a key or value that differs from a host's only in
// case. It includes FactWarnings. It visits each host once, and again for each unknown key.
func Warnings(selectors []Selector, hosts iter.Seq[Labels]) []string {
	var terms []Term
	for _, s := range selectors {
		terms = append(terms, s.terms...)
	}
	if len(terms) == 0 {
		return nil
	}
	seen, values := spellingsOf(terms, hosts)
	var out []string
	for _, t := range terms {
		if len(out) == maxWarnings {
			break
		}
		found := FactWarnings([]Selector{{terms: []Term{t}}})
		if len(found) == 0 {
			found = []string{cmp.Or(seen.warning(t, hosts), values.warning(t))}
		}
		for _, w := range found {
			if w != "" && !slices.Contains(out, w) && len(out) < maxWarnings {
				out = append(out, w)
			}
		}
	}
	return out
}

// spellings maps a lower-case key, or key=value, to the ways in which hosts spell it.
type spellings map[string]map[string]bool

func spellingsOf(terms []Term, hosts iter.Seq[Labels]) (spellings, valuesByKey) {
	seen, all := spellings{}, valuesByKey{}
	for _, t := range terms {
		if t.hidesTypos() {
			all[t.Key] = map[string]bool{}
		}
		seen[strings.ToLower(t.Key)] = map[string]bool{}
		for _, v := range t.Values {
			seen[strings.ToLower(t.Key+"="+v)] = map[string]bool{}
		}
	}
	for labels := range hosts {
		for key, value := range labels.All() {
			keys := seen[strings.ToLower(key)]
			if keys == nil {
				continue
			}
			keys[key] = true
			if values := all[key]; values != nil {
				values[value] = true
			}
			if values := seen[strings.ToLower(key+"="+value)]; values != nil {
				values[value] = true
			}
		}
	}
	return seen, all
}

func (s spellings) warning(t Term, hosts iter.Seq[Labels]) string {
	keys := s[strings.ToLower(t.Key)]
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		if key != t.Key {
			return fmt.Sprintf("warning: selector term %s ignores the label %s, which differs only in case", t, key)
		}
	}
	if len(keys) == 0 && !IsFact(t.Key) && (t.Op == OpNotIn || t.Op == OpNotExists) {
		return withHint(fmt.Sprintf("warning: selector term %s excludes no host: none has the label %s", t, t.Key), t.Hint(hosts))
	}
	for _, v := range t.Values {
		for _, value := range slices.Sorted(maps.Keys(s[strings.ToLower(t.Key+"="+v)])) {
			if value != v && !slices.Contains(t.Values, value) {
				return fmt.Sprintf("warning: selector term %s ignores %s=%s, which differs only in case", t, t.Key, value)
			}
		}
	}
	return ""
}
