package sdbus

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
)

// listed is a loaded unit.
type listed struct {
	Name, Load, Active, Sub, Following, Object string
	Job                                        uint32
}

// list returns the loaded units that have one of some states and match one of some patterns. No states or patterns select all.
func (c *conn) list(states, patterns []string) (units []listed, err error) {
	r, err := c.callManager("ListUnitsByPatterns", "asas", func(e *encoder) {
		e.texts(states)
		e.texts(patterns)
	})
	if err != nil {
		return nil, err
	}
	d := r.values("a(ssssssouso)")
	d.array(alignStruct, func() {
		var u listed
		u.Name, _, u.Load, u.Active, u.Sub = d.text(), d.text(), d.text(), d.text(), d.text()
		u.Following, u.Object, u.Job, _, _ = d.text(), d.text(), d.uint32(), d.text(), d.text()
		units = append(units, u)
	})
	slices.SortFunc(units, func(a, b listed) int {
		return cmp.Or(cmp.Compare(path.Ext(a.Name), path.Ext(b.Name)), cmp.Compare(strings.ToLower(a.Name), strings.ToLower(b.Name)))
	})
	return units, d.err
}

// listUnits is "systemctl list-units --plain --no-legend --full", without the columns of jobs and descriptions.
func (c *conn) listUnits(q query) (string, error) {
	patterns := q.names
	if len(patterns) == 0 {
		for _, kind := range q.types {
			patterns = append(patterns, "*."+kind)
		}
	}
	units, err := c.list(q.states, patterns)
	var out strings.Builder
	for _, u := range units {
		ofType := len(q.types) == 0 || slices.Contains(q.types, typeOf(u.Name))
		if ofType && q.shows(u) {
			fmt.Fprintln(&out, u.Name, u.Load, u.Active, u.Sub)
		}
	}
	return out.String(), err
}

// shows reports whether systemctl prints a unit that matches the query's patterns and states.
func (q query) shows(u listed) bool {
	inUse := u.Job != 0 || u.Active != "inactive"
	inState := inUse || len(q.states) > 0
	return slices.Contains(q.switches, "--all") || (inState && u.Following == "")
}

// typeOf returns the type of a unit, such as "service".
func typeOf(name string) string { return strings.TrimPrefix(path.Ext(name), ".") }
