package fleet

import (
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/nearest"
)

// Hint returns what was probably meant by a term with a key or a value that none of some hosts has, or "".
// It also finds name=web-1 for the terms web-1 and host=web-1.
func (t Term) Hint(hosts iter.Seq[Labels]) string {
	word := t.Key
	if len(t.Values) > 0 {
		word = t.Values[0]
	}
	keys, values, elsewhere := map[string]bool{}, map[string]bool{}, map[string]string{}
	for labels := range hosts {
		for key, value := range labels.All() {
			keys[key] = true
			if key == t.Key {
				values[value] = true
			} else if strings.EqualFold(value, word) {
				elsewhere[key] = value
			}
		}
	}
	if hint := t.nearValue(values); hint != "" {
		return hint
	}
	nearKey := ""
	if !keys[t.Key] {
		nearKey = nearest.DidYouMean(t.Key, slices.Collect(maps.Keys(keys)))
	}
	mistypedKey := nearKey != "" && len(t.Values) > 0
	if mistypedKey || len(elsewhere) == 0 || values[word] || len(t.Values) > 1 {
		return nearKey
	}
	key := slices.Min(slices.Collect(maps.Keys(elsewhere)))
	meant := Term{Key: key, Op: OpIn, Values: []string{elsewhere[key]}}
	if t.Op == OpNotIn || t.Op == OpNotExists {
		meant.Op = OpNotIn
	}
	return nearest.Hint(meant.String())
}

// nearValue returns the hint for the first value of the term that hosts do not have.
func (t Term) nearValue(have map[string]bool) string {
	i := slices.IndexFunc(t.Values, func(v string) bool { return !have[v] })
	if i < 0 {
		return ""
	}
	return t.nearest(t.Values[i], have)
}

// nearest returns the hint for one of the term's values. It offers none that the term has already.
func (t Term) nearest(value string, have map[string]bool) string {
	others := maps.Clone(have)
	for _, v := range t.Values {
		delete(others, v)
	}
	return nearest.DidYouMean(value, slices.Collect(maps.Keys(others)))
}

func withHint(warning, hint string) string {
	if warning == "" || hint == "" {
		return warning
	}
	return warning + "; " + hint
}
