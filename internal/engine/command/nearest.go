package command

import (
	"maps"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Nobody says why a selector matches none of the hosts with these labels, and
// what may be meant.
func Nobody(sel fleet.Selector, hosts []fleet.Labels) (reason, hint string) {
	if len(hosts) == 0 {
		return "no host has joined yet", `run "afloat token create" to add a host`
	}
	had := countLabels(hosts)
	for _, t := range sel.Terms() {
		if had.any(t) {
			continue
		}
		if hint = t.Hint(slices.Values(hosts)); hint == "" {
			hint = `run "afloat host list" to see the hosts' labels`
			if strings.HasPrefix(t.Key, "host.") {
				hint = `run "afloat host explain HOST" to see a host's facts`
			}
			if fleet.IsFact(t.Key) && had.keys[t.Key] > 0 {
				known := slices.Sorted(maps.Keys(had.values[t.Key]))
				hint = "hosts report " + humanize.List(known, 10, len(known)) + "; " + hint
			}
		}
		return "no host matches " + short(t.String()), hint
	}
	return "no host matches all of " + short(sel.String()), `run "afloat host list" to see the hosts' labels`
}

// short is a selector as far as a person reads it.
func short(text string) string { return humanize.Truncate(text, 200) }

// census is how many hosts have a label, and each of its values: it is counted once,
// however many terms ask for it.
type census struct {
	hosts  int
	keys   map[string]int
	values map[string]map[string]int
}

func countLabels(hosts []fleet.Labels) census {
	c := census{len(hosts), map[string]int{}, map[string]map[string]int{}}
	for _, l := range hosts {
		for k, v := range l.All() {
			if c.keys[k]++; c.values[k] == nil {
				c.values[k] = map[string]int{}
			}
			c.values[k][v]++
		}
	}
	return c
}

// any says whether the term holds for one host at least.
func (c census) any(t fleet.Term) bool {
	switch t.Op {
	case fleet.OpExists:
		return c.keys[t.Key] > 0
	case fleet.OpNotExists:
		return c.keys[t.Key] < c.hosts
	}
	named := 0 // hosts with one of its values
	for _, v := range slices.Compact(slices.Sorted(slices.Values(t.Values))) {
		named += c.values[t.Key][v]
	}
	return t.Op == fleet.OpIn && named > 0 || t.Op == fleet.OpNotIn && named < c.hosts
}
