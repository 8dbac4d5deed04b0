package lifetime

import (
	"fmt"
	"slices"
)

// nesting records that a task waits for the inner lock while it holds the outer one.
type nesting struct {
	outer, inner string
	within       string // for two locks of one class, the function whose variables name them
}

// nestings returns the lock orders of a function, with those of its callees and the locks of its callers.
func (m *lockModel) nestings(f *function) (out []nesting) {
	m.descend(f, m.entry(f).some, func(g *function, entry lockset) {
		l, previous := m.of(g), map[string]string{}
		for _, c := range g.calls() {
			for _, op := range l.calls[c.at] {
				if op.n < 0 || op.lock == rcu {
					continue
				}
				for _, held := range l.heldAt(c.at, entry) {
					n := nesting{outer: held.name, inner: op.name}
					if held.name == op.name {
						n = nesting{previous[op.name], op.instance, g.name}
					}
					if !op.try && n.outer != n.inner && !slices.Contains(out, n) {
						out = append(out, n)
					}
				}
				previous[op.name] = op.instance
			}
		}
	})
	return out
}

// reordered finds functions that newly take two locks in the opposite order to the old code.
func (l locking) reordered() (out []Doubt) {
	old := make([][]nesting, len(l.functions))
	for i, c := range l.functions {
		old[i] = l.before.nestings(c.was)
	}
	for i, c := range l.functions {
		for _, n := range l.after.nestings(c.is) {
			opposes := func(orders []nesting) bool { return slices.Contains(orders, nesting{n.inner, n.outer, n.within}) }
			other := i
			if !opposes(old[i]) {
				other = slices.IndexFunc(old, opposes)
			}
			if other < 0 || slices.Contains(old[i], n) {
				continue
			}
			out = append(out, Doubt{c.in.path, c.name, fmt.Sprintf("the function now takes %s before %s, and the old %s takes them in the opposite order: "+
				"an old and a new task can deadlock while the patch is applied or reverted", n.outer, n.inner, l.functions[other].name)})
			break
		}
	}
	return out
}
