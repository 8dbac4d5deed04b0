package lifetime

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// guardedUse is a use of a datum with the locks that are held there.
type guardedUse struct {
	datum
	held  lockset
	write bool
	in    string // the function whose body has it
}

// guardedUses returns the uses of data in f and its callees, by the datum's name. A call of a function
// outside the patched files stands for the data behind it, and is named "f()".
func (m *lockModel) guardedUses(f *function) map[string][]guardedUse {
	out := map[string][]guardedUse{}
	m.descend(f, m.entry(f).all, func(g *function, entry lockset) {
		l, operand := m.of(g), make([]bool, len(g.body))
		add := func(d datum, at int, write bool) {
			if !operand[at] {
				out[d.name] = append(out[d.name], guardedUse{d, l.heldAt(at, entry), write, g.name})
			}
		}
		for _, c := range g.calls() {
			if len(l.calls[c.at]) > 0 { // a lock is not guarded data
				for i := c.at; i < c.end; i++ {
					operand[i] = true
				}
			} else if m.called(g, c) == nil && !upper(c.name) {
				add(datum{name: c.name + "()"}, c.at, false)
			}
		}
		for _, a := range g.accesses() {
			add(a.datum, a.at, a.write || a.escapes)
		}
	})
	return out
}

// guardChange is one function's use of a datum, with the locks around it in each version.
type guardChange struct {
	changedFunction
	of       datum
	from, to lockset
	write    bool
}

func (g guardChange) differs() bool { return !slices.Equal(g.from, g.to) }

// guardChanges pairs the old and new uses of one datum. Uses with the same locks pair first,
// then those that only gain locks, so that what remains has lost a lock.
func guardChanges(c changedFunction, was, is []guardedUse) (out []guardChange) {
	was, is = slices.Clone(was), slices.Clone(is)
	for _, fits := range []func(a, b guardedUse) bool{
		func(a, b guardedUse) bool { return a.in == b.in && a.write == b.write && slices.Equal(a.held, b.held) },
		func(a, b guardedUse) bool { return slices.Equal(a.held, b.held) },
		func(a, b guardedUse) bool { return len(a.held) > 0 && len(a.held.without(b.held)) == 0 },
		func(a, b guardedUse) bool { return a.write == b.write },
		func(a, b guardedUse) bool { return true },
	} {
		var unpaired []guardedUse
		for _, a := range was {
			i := slices.IndexFunc(is, func(b guardedUse) bool { return a.matches(b.datum) && fits(a, b) })
			if i < 0 {
				unpaired = append(unpaired, a)
				continue
			}
			out = append(out, guardChange{c, a.datum, a.held, is[i].held, a.write || is[i].write})
			is = slices.Delete(is, i, i+1)
		}
		was = unpaired
	}
	return out
}

// reguarded finds data that old and new tasks protect in different ways. It reports one datum for each function.
func (l locking) reguarded() (out []Doubt) {
	changes := map[string][]guardChange{}
	for _, c := range l.functions {
		is := l.after.guardedUses(c.is)
		for name, was := range l.before.guardedUses(c.was) {
			changes[name] = append(changes[name], guardChanges(c, was, is[name])...)
		}
	}
	rank := map[string]int{} // written data that several functions share explain a warning best, and calls worst
	for name, uses := range changes {
		rank[name] = strings.Count(name, "(")
		if slices.ContainsFunc(uses, func(g guardChange) bool { return g.write }) {
			rank[name] = -1
			if uses[0].is != uses[len(uses)-1].is {
				rank[name] = -2
			}
		}
	}
	reported := map[*function]bool{}
	for _, name := range slices.SortedFunc(maps.Keys(changes), func(a, b string) int { return cmp.Or(rank[a]-rank[b], cmp.Compare(a, b)) }) {
		if !slices.ContainsFunc(changes[name], guardChange.differs) {
			continue
		}
		converted := convertedWrites(changes[name])
		for _, g := range changes[name] {
			if reported[g.is] || !g.differs() {
				continue
			}
			if why := cmp.Or(replacedLock(g), disjointLocks(g, changes[name]), l.lockless(g, converted)); why != "" {
				reported[g.is] = true
				out = append(out, Doubt{g.in.path, g.name, why})
			}
		}
	}
	return out
}

// replacedLock describes a use that moves from one lock to another. A third lock that both versions hold
// is no excuse: it may be another object's, and users in other files may not take it.
func replacedLock(g guardChange) string {
	lost, gained := g.from.without(g.to), g.to.without(g.from).without(lockset{rcu})
	if len(lost.without(lockset{rcu})) == 0 || len(gained) == 0 {
		return ""
	}
	return fmt.Sprintf("the function now guards %s with %s instead of %s: old and new tasks do not exclude each other while the patch is applied or reverted",
		g.of.name, gained, lost)
}

// disjointLocks describes a use that drops a lock, because another use now takes one that it keeps.
func disjointLocks(g guardChange, uses []guardChange) string {
	if len(g.from.without(g.to)) == 0 {
		return ""
	}
	for _, o := range uses {
		conflict := (g.write || o.write) && g.of.matches(o.of)
		if conflict && g.to.excludes(o.to) && g.from.excludes(o.from) && !g.to.excludes(o.from) {
			return fmt.Sprintf("the function now guards %s only with %s, and the old %s holds only %s: "+
				"old and new tasks do not exclude each other while the patch is applied or reverted", g.of.name, g.to, o.was.name, o.from)
		}
	}
	return ""
}

// relocked finds functions that take another object's lock of the same class.
func (l locking) relocked() (out []Doubt) {
	for _, c := range l.functions {
		was, is := l.before.of(c.was).instances(), l.after.of(c.is).instances()
		for _, class := range slices.Sorted(maps.Keys(was)) {
			if from, to := replaced(was[class], is[class]); from != "" && c.distinct(from, to) {
				out = append(out, Doubt{c.in.path, c.name, fmt.Sprintf("the function now locks %s instead of %s: "+
					"old and new tasks do not exclude each other while the patch is applied or reverted", to, from)})
			}
		}
	}
	return out
}

// instances counts the spellings of each class of locks that a function acquires.
func (l *functionLocks) instances() map[string]map[string]int {
	out := map[string]map[string]int{}
	for _, op := range slices.Concat(slices.Collect(maps.Values(l.calls))...) {
		if out[op.name] == nil {
			out[op.name] = map[string]int{}
		}
		if op.n > 0 {
			out[op.name][op.instance]++
		}
	}
	return out
}

// distinct reports whether an old and a new expression lead to different objects,
// and do not merely differ by a renamed variable, a local alias or a helper.
func (c changedFunction) distinct(from, to string) bool {
	a, b := c.was.objectPath(from), c.is.objectPath(to)
	if len(a) == 0 || len(b) == 0 || a[len(a)-1] != b[len(b)-1] && len(a)+len(b) > 2 {
		return false
	}
	return !slices.Equal(a, b) && slices.Contains(slices.Concat(c.was.head, c.was.body), b[0]) && slices.Contains(slices.Concat(c.is.head, c.is.body), a[0])
}

// objectPath returns the names in an expression, with a leading local variable replaced by the members that it was read from.
func (f *function) objectPath(expression string) []string {
	names := func(text string) []string {
		return strings.FieldsFunc(text, func(r rune) bool { return !letter(byte(r)) })
	}
	path := names(expression)
	for _, a := range slices.Backward(f.assigned()) {
		if len(path) > 0 && a.to == path[0] && isMember(a.value, len(a.value)-1) {
			path = append(names(spelled(a.value)), path[1:]...)
		}
	}
	return path
}

// convertedWrite is a write that only one version makes with RCU or an atomic operation.
type convertedWrite struct {
	guardChange
	oldCall, newCall string // one is empty
}

// convertedWrites selects them from the uses of one datum, which are grouped by function.
func convertedWrites(uses []guardChange) (out []convertedWrite) {
	var last *function
	var was, is string
	for _, g := range uses {
		if !g.write {
			continue
		}
		if g.is != last {
			last, was, is = g.is, g.was.locklessWrite(g.of.name), g.is.locklessWrite(g.of.name)
		}
		if (was == "") != (is == "") {
			out = append(out, convertedWrite{g, was, is})
		}
	}
	return out
}

// lockless describes a use that needs no lock in one version, because only that version's writers use RCU or atomic operations.
// Adding or removing a lock is safe by itself: no task is then worse off than in one of the versions.
func (l locking) lockless(g guardChange, converted []convertedWrite) string {
	const risk = "old and new tasks are not synchronized while the patch is applied or reverted"
	lost, gained := g.from.without(g.to), g.to.without(g.from)
	if wait := l.newWait; wait.call != "" && slices.Contains(g.to, rcu) && len(lost) > 0 {
		return fmt.Sprintf("the function now guards %s with RCU instead of %s, and only the new %s calls %s: %s", g.of.name, lost, wait.function, wait.call, risk)
	}
	if wait := l.oldWait; wait.call != "" && slices.Contains(g.from, rcu) && len(gained) > 0 {
		return fmt.Sprintf("the function now guards %s with %s instead of RCU, and only the old %s calls %s: %s", g.of.name, gained, wait.function, wait.call, risk)
	}
	for _, o := range converted {
		switch {
		case !g.of.matches(o.of):
		case o.newCall != "" && g.from.excludes(o.from) && !g.to.excludes(o.from):
			return fmt.Sprintf("the function now uses %s without %s, and only the new %s writes it with %s: %s", g.of.name, lost, o.name, o.newCall, risk)
		case o.oldCall != "" && g.to.excludes(o.to) && !g.from.excludes(o.to):
			return fmt.Sprintf("the function now guards %s with %s, and %s no longer writes it with %s: %s", g.of.name, gained, o.name, o.oldCall, risk)
		}
	}
	return ""
}

// unreferenced finds a reader that switches between a reference and RCU, together with the code that frees the object.
func (l locking) unreferenced() (out []Doubt) {
	references := func(f *function) (n int) {
		for of, steps := range f.steps() {
			if of.isRefcount() && slices.ContainsFunc(steps, func(s step) bool { return s.outcomes[0] < 0 }) {
				n++
			}
		}
		return n
	}
	for _, c := range l.functions {
		was, is := l.before.of(c.was).levels[rcu] != nil, l.after.of(c.is).levels[rcu] != nil
		fewer := references(c.was) - references(c.is)
		var wait gracePeriod
		switch {
		case is && !was && fewer > 0:
			wait = l.newWait
		case was && !is && fewer < 0:
			wait = l.oldWait
		}
		if wait.call != "" {
			out = append(out, Doubt{c.in.path, c.name, fmt.Sprintf("the function switches between a reference and RCU, and only one version of %s calls %s: "+
				"an object can be freed under a reader while the patch is applied or reverted", wait.function, wait.call)})
		}
	}
	return out
}

// waitsForReaders reports whether a call delays something until RCU readers are done.
func waitsForReaders(name string) bool {
	return name == "synchronize_net" || strings.Contains(name, "_rcu") && hasWord(name, "synchronize", "call", "kfree", "kvfree", "queue")
}

// gracePeriod is a call that waits for RCU readers, and the function that makes it.
type gracePeriod struct{ function, call string }

// addedGracePeriod returns one that only the second version has, unless the calls merely moved.
func addedGracePeriod(from, to *program) (added gracePeriod) {
	waits := func(f *function) (names []string) {
		for _, c := range cmp.Or(f, &function{}).calls() {
			if waitsForReaders(c.name) {
				names = append(names, c.name+"()")
			}
		}
		return names
	}
	total := 0
	for i, v := range to.files {
		old := from.files[i].source.functions
		for _, f := range old {
			total -= len(waits(f))
		}
		for _, name := range slices.Sorted(maps.Keys(v.source.functions)) {
			calls := waits(v.source.functions[name])
			total += len(calls)
			if len(calls) > len(waits(old[name])) {
				added = gracePeriod{name, calls[0]}
			}
		}
	}
	if total <= 0 {
		return gracePeriod{}
	}
	return added
}

// locklessWrite returns a call by which f writes a datum safely for tasks that hold no lock, or "".
func (f *function) locklessWrite(name string) string {
	for i, w := range f.text {
		if i+1 == len(f.text) || f.text[i+1] != "(" {
			continue
		}
		atomic := hasWord(w, "xchg", "cmpxchg") || w == "smp_store_release" ||
			!strings.HasPrefix(w, "__") && hasWord(w, "rcu", "atomic", "atomic64", "bit") && hasWord(w, mutators...)
		if atomic && slices.Contains(f.text[i:closing(f.text, i+1)], name) {
			return w + "()"
		}
	}
	return ""
}
