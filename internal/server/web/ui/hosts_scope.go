package ui

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/needs"
	needlist "github.com/afloat-project/afloat/internal/server/standing"
	"github.com/afloat-project/afloat/internal/server/view"
)

// scope is the filters that a link has set, and that have no field in a form. It is the argument of the partial "scope".
type scope struct {
	// Label completes "Showing only". It is "" if there is no such filter.
	Label string
	// Clear is the address of the page without them.
	Clear string
	// Fields are their parameters, which a form must keep.
	Fields map[string]string
}

// newScope takes the names of the parameters.
func newScope(r *http.Request, names ...string) scope {
	s, at := scope{Fields: map[string]string{}}, addressOf(r)
	for _, name := range names {
		if value := at.query.Get(name); value != "" {
			s.Fields[name] = value
		}
		at.query.Del(name)
	}
	s.Clear = at.With()
	return s
}

var traitFilters = [...]struct{ name, noun string }{view.ByKernel: {"kernel", "kernel"}, view.ByLivePatch: {"live", "live patch"}}

// hostScope is the parameters by which the numbers on other pages select their hosts.
var hostScope = []string{"kernel", "live", "others", "item", "part", "need", "entry", "state"}

// hostTest is one filter of a scope.
type hostTest struct {
	label string
	keep  func(*view.Row) bool
}

// narrow adds the page's scope to a query, and describes it.
func (p *Pages) narrow(r *http.Request, v *hostsView, list *view.Snapshot, q *view.Query) error {
	fields := v.Scope.Fields
	tests := traitTests(list, fields)
	if subject := fields["need"]; subject != "" {
		in := needlist.InEntry(subject, fields["entry"])
		label := fmt.Sprintf("hosts that need %.80s", subject)
		if fields["entry"] != "" {
			label += ", from one entry of the Fixes page"
		}
		if state := fields["state"]; state != "" {
			label += fmt.Sprintf(", where that is %.20s", api.NeedState(state).Label())
			in = func(all []needs.Need) bool {
				return slices.ContainsFunc(all, func(n needs.Need) bool { return n.Subject == subject && string(n.State) == state })
			}
		}
		tests = append(tests, hostTest{label, func(h *view.Row) bool { return in(h.Needs) }})
	}
	if key := fields["item"]; key != "" {
		alerts, err := p.alerts(r.Context())
		if err != nil {
			return err
		}
		tests = append(tests, itemTest(alerts, key, fields["part"]))
	}
	if len(tests) == 0 {
		return nil
	}
	labels := make([]string, len(tests))
	for i, t := range tests {
		labels[i] = t.label
	}
	v.Scope.Label = strings.Join(labels, ", and ")
	q.Keep = func(h *view.Row) bool {
		return !slices.ContainsFunc(tests, func(t hostTest) bool { return !t.keep(h) })
	}
	return nil
}

func traitTests(list *view.Snapshot, fields map[string]string) (tests []hostTest) {
	for i, f := range traitFilters {
		t := view.Trait(i)
		if value := fields[f.name]; value != "" {
			tests = append(tests, hostTest{fmt.Sprintf("hosts whose %s is %.200s", f.noun, value), func(h *view.Row) bool { return h.Value(t) == value }})
		}
		if fields["others"] == f.name {
			named := largestShares(list, t)
			tests = append(tests, hostTest{"hosts with a less common " + f.noun, func(h *view.Row) bool {
				return !slices.ContainsFunc(named, func(g api.HostCount) bool { return g.What == h.Value(t) })
			}})
		}
	}
	return tests
}

// itemTest keeps the very hosts that an alert has counted.
func itemTest(alerts []api.Alert, key, part string) hostTest {
	label, ids := "the hosts of an item that no longer needs attention", map[string]bool{}
	a, open := findAlert(alerts, key)
	for _, p := range partsOf(a) {
		if open && p.name == part {
			title, _ := alertText(a)
			label = "the " + p.label + " of the item “" + title + "”"
			for _, id := range slices.Concat(p.hosts...) {
				ids[id] = true
			}
		}
	}
	return hostTest{label, func(h *view.Row) bool { return ids[string(h.ID)] }}
}

// hostsOfNeed returns the address of the hosts in one entry of a list of needs, which a selector has restricted.
func hostsOfNeed(n api.Need, selector string) string {
	return address{path: "/hosts"}.With("need", n.Subject, "entry", needlist.EntryID(n), "select", selector)
}
