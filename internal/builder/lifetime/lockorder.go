package lifetime

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// nesting records that a task waits for the inner lock while it holds the outer one.
type nesting struct {
	outer, inner string
	within       string // for two locks of one class, the function whose variables name them
}

func compareNestings(a, b nesting) int {
	return cmp.Or(cmp.Compare(a.outer, b.outer), cmp.Compare(a.inner, b.inner), cmp.Compare(a.within, b.within))
}

// nestings counts the places with each lock order in a function and its callees: on its own, and under its callers' locks.
// name is that of f after the patch.
func (m *lockModel) nestings(f *function, name string) map[nesting]int {
	out := map[nesting]int{}
	count := func(g *function, entry lockset) {
		l, previous := m.of(g), map[string]string{}
		within := g.name
		if g == f {
			within = name
		}
		for _, c := range g.calls() {
			for _, op := range slices.Concat(l.calls[c.at], l.wrapped[c.at]) {
				if op.n < 0 || op.lock == rcu {
					continue
				}
				for _, held := range l.heldAt(c.at, entry) {
					n := nesting{outer: held.name, inner: op.name}
					if held.name == op.name {
						n = nesting{previous[op.name], op.instance, within}
					}
					if !op.try && n.outer != n.inner {
						out[n]++
					}
				}
				previous[op.name] = op.instance
			}
		}
	}
	m.descend(f, nil, count)
	if entry := m.entry(f).some; len(entry) > 0 {
		m.descend(f, entry, count)
	}
	return out
}

// reordered finds functions that newly take two locks in the opposite order to the old code.
func (l locking) reordered() (out []Doubt) {
	old := make([]map[nesting]int, len(l.functions))
	for i, c := range l.functions {
		old[i] = l.before.nestings(c.was, c.name)
	}
	for i, c := range l.functions {
		was, is := old[i], l.after.nestings(c.is, c.name)
		for _, n := range slices.SortedFunc(maps.Keys(is), compareNestings) {
			opposite := nesting{n.inner, n.outer, n.within}
			flipped := is[n] > was[n] && is[opposite] < was[opposite]
			if was[n] > 0 && !flipped {
				continue
			}
			other := i
			if was[opposite] == 0 {
				other = slices.IndexFunc(old, func(orders map[nesting]int) bool { return orders[opposite] > 0 })
			}
			if other >= 0 {
				out = append(out, Doubt{c.in.path, c.name, fmt.Sprintf("the function now takes %s before %s, and the old %s takes them in the opposite order: "+
					"an old and a new task can deadlock while the patch is applied or reverted", n.outer, n.inner, l.functions[other].was.name)})
				break
			}
		}
	}
	return out
}
