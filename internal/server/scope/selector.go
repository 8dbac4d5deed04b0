package scope

import (
	"reflect"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Selector is a selector that the caller did not write, so that Redact hides the hosts in it.
type Selector struct{ Select string }

// inheritsSelector has the types whose Select may come from a fix, which takes terms from other policies.
var inheritsSelector = []reflect.Type{
	reflect.TypeFor[Selector](), reflect.TypeFor[api.Block](), reflect.TypeFor[api.Approval](), reflect.TypeFor[api.BudgetAvailability](),
}

// selector replaces only the values that name hosts, so that the result is still a valid selector.
func (r redactor) selector(text string) string {
	parsed, err := fleet.ParseSelector(text)
	if err != nil {
		return r.text(text, "Hosts")
	}
	var terms []string
	changed := false
	for _, t := range parsed.Terms() {
		if t.Key == "name" || t.Key == "host" {
			var shown []string
			for _, value := range t.Values {
				shown = append(shown, r.text(value, "Host"))
			}
			changed = changed || !slices.Equal(shown, t.Values)
			slices.Sort(shown)
			t.Values = slices.Compact(shown)
		}
		terms = append(terms, t.String())
	}
	if !changed {
		return text
	}
	return strings.Join(terms, ",")
}
