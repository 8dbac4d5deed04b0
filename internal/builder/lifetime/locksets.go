package lifetime

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// Limits of the search below one changed function.
const (
	maxCallDepth = 4  // levels of callees
	maxContexts  = 16 // different sets of locks with which one callee is visited
)

// lockset is the locks that a task holds, sorted.
type lockset []lock

func compareLocks(a, b lock) int { return cmp.Compare(a.String(), b.String()) }

// String names the lock in a warning.
func (l lock) String() string {
	if l.shared && l != rcu {
		return l.name + " (shared)"
	}
	return l.name
}

// String names the locks in a warning.
func (s lockset) String() string {
	names := make([]string, len(s))
	for i, l := range s {
		names[i] = l.String()
	}
	return strings.Join(names, " and ")
}

// excludes reports whether two tasks cannot hold s and other at the same time.
func (s lockset) excludes(other lockset) bool {
	return slices.ContainsFunc(s, func(a lock) bool {
		return slices.ContainsFunc(other, func(b lock) bool { return a.name == b.name && (!a.shared || !b.shared) })
	})
}

// without returns the locks of s that other holds in a weaker mode, or not at all.
func (s lockset) without(other lockset) lockset {
	return slices.DeleteFunc(slices.Clone(s), func(l lock) bool {
		return slices.Contains(other, l) || slices.Contains(other, lock{name: l.name})
	})
}

// functionLocks is what one function does with locks.
type functionLocks struct {
	calls   map[int][]lockCall // by index in the body
	wrapped map[int][]lockCall // acquisitions by wrappers, with the wrapper's first argument as the instance
	levels  map[lock][]int8    // the highest balance with which a path reaches each word
	returns map[lock]int       // 1 or -1 for each lock that it acquires or releases for its caller
}

// heldAt returns the locks that may be held at a word, if the caller holds entry.
func (l *functionLocks) heldAt(at int, entry lockset) lockset {
	if len(l.levels) == 0 {
		return entry
	}
	held := slices.DeleteFunc(slices.Clone(entry), func(k lock) bool { return l.levels[k] != nil && l.levels[k][at] < 0 })
	for k, levels := range l.levels {
		if levels[at] > 0 {
			held = append(held, k)
		}
	}
	slices.SortFunc(held, compareLocks)
	return slices.Compact(held)
}

// callSite is a call of a function, at an index in the caller's body.
type callSite struct {
	caller *function
	at     int
}

// lockModel computes which locks are held where, in one version of the patched files.
type lockModel struct {
	*program
	namer    *lockNamer
	versions map[*source]*version
	callers  map[*function][]callSite
	locks    map[*function]*functionLocks
	entries  map[*function]entryLocks
}

func newLockModel(p *program, namer *lockNamer) *lockModel {
	m := &lockModel{program: p, namer: namer, versions: map[*source]*version{}, callers: map[*function][]callSite{},
		locks: map[*function]*functionLocks{}, entries: map[*function]entryLocks{}}
	for _, v := range p.files {
		m.versions[v.source] = v
		for _, name := range slices.Sorted(maps.Keys(v.source.functions)) {
			f := v.source.functions[name]
			for _, c := range f.calls() {
				if g := m.called(f, c); g != nil {
					m.callers[g] = append(m.callers[g], callSite{f, c.at})
				}
			}
		}
	}
	return m
}

// called returns the function that a direct call reaches, if the patched files define it.
func (p *program) called(f *function, c call) *function {
	if isMember(f.body, c.at) {
		return nil
	}
	return p.callee(f, c.name)
}

// of follows every path through f, once for each lock that it or a wrapper acquires or releases.
func (m *lockModel) of(f *function) *functionLocks {
	if l := m.locks[f]; l != nil {
		return l
	}
	l := &functionLocks{calls: map[int][]lockCall{}, wrapped: map[int][]lockCall{}, levels: map[lock][]int8{}, returns: map[lock]int{}}
	m.locks[f] = l // ends recursion
	v, steps := m.versions[f.file], map[lock][]step{}
	for _, c := range f.calls() {
		if g := m.called(f, c); g != nil && !isLockPrimitive(c.name) {
			for k, n := range m.of(g).returns {
				steps[k] = append(steps[k], step{c.at, []int{n}})
				if n > 0 && len(c.args) > 0 {
					l.wrapped[c.at] = append(l.wrapped[c.at], lockCall{k, n, spelled(c.args[0]), hasWord(c.name, "try", "trylock")})
				}
			}
			continue
		}
		for _, inner := range v.expandMacro(c) {
			if op := m.namer.call(v, f, inner); op.n != 0 {
				l.calls[c.at] = append(l.calls[c.at], op)
				steps[op.lock] = append(steps[op.lock], step{c.at, []int{op.n}})
			}
		}
	}
	for k := range steps {
		l.follow(f, k, steps[k])
	}
	for _, c := range f.calls() {
		if acquire, end, ok := f.scopedLock(c); ok {
			l.addScope(f, m.namer.call(v, f, acquire), c.at, end)
		}
	}
	return l
}

// isLockPrimitive reports whether a call is known by its name, even if a patched file implements it.
func isLockPrimitive(name string) bool {
	subject, n := lockSubject(name)
	return n != 0 && (subject == "" || helperLocks[subject] != "")
}

func (l *functionLocks) follow(f *function, k lock, steps []step) {
	levels := slices.Repeat([]int8{-maxHeld}, len(f.body))
	balance := f.walk(steps, func(from, to int, in []route) {
		for _, r := range in {
			for i := from; i < min(to, len(levels)); i++ {
				levels[i] = max(levels[i], int8(r.held))
			}
		}
	})
	if steps[0].outcomes[0] < 0 && slices.Contains(levels, -1) { // it unlocks first, so its caller holds the lock
		for i, level := range levels {
			if level == 0 {
				levels[i] = 1
			}
		}
	}
	l.levels[k] = levels
	// Conditions that the walker cannot match make a balanced function look unbalanced on some paths.
	oneWay := !slices.ContainsFunc(steps, func(s step) bool { return s.outcomes[0] != steps[0].outcomes[0] })
	wrapper := oneWay || hasWord(f.name, "lock", "trylock", "unlock")
	switch {
	case balance.low > 0, wrapper && balance.low == 0 && balance.high > 0:
		l.returns[k] = 1
	case balance.high < 0, wrapper && balance.high == 0 && balance.low < 0:
		l.returns[k] = -1
	}
}

func (l *functionLocks) addScope(f *function, op lockCall, at, end int) {
	if op.n == 0 {
		return
	}
	l.calls[at] = append(l.calls[at], op)
	if l.levels[op.lock] == nil {
		l.levels[op.lock] = make([]int8, len(f.body))
	}
	for i := at + 1; i < end; i++ {
		l.levels[op.lock][i] = 1
	}
}

// entryLocks are the locks that all of a function's known callers hold, and those that some hold.
type entryLocks struct{ all, some lockset }

func (m *lockModel) entry(f *function) entryLocks {
	e, done := m.entries[f]
	if done {
		return e
	}
	m.entries[f] = e // ends recursion
	for i, s := range m.callers[f] {
		outer, l := m.entry(s.caller), m.of(s.caller)
		held := l.heldAt(s.at, outer.all)
		if i == 0 {
			e.all = held
		}
		e.all = e.all.without(e.all.without(held))
		e.some = slices.Concat(e.some, l.heldAt(s.at, outer.some))
	}
	slices.SortFunc(e.some, compareLocks)
	e.some = slices.Compact(e.some)
	m.entries[f] = e
	return e
}

// descend visits f and the functions that it calls, each once for every set of locks with which it is entered.
func (m *lockModel) descend(f *function, entry lockset, visit func(g *function, entry lockset)) {
	type frame struct {
		f     *function
		entry lockset
		depth int
	}
	seen := map[*function][]string{}
	for queue := []frame{{f, entry, 0}}; len(queue) > 0; queue = queue[1:] {
		next, key := queue[0], queue[0].entry.String()
		if slices.Contains(seen[next.f], key) || len(seen[next.f]) == maxContexts {
			continue
		}
		seen[next.f] = append(seen[next.f], key)
		visit(next.f, next.entry)
		for _, c := range next.f.calls() {
			if g := m.called(next.f, c); g != nil && next.depth < maxCallDepth && !isLockPrimitive(c.name) {
				queue = append(queue, frame{g, m.of(next.f).heldAt(c.at, next.entry), next.depth + 1})
			}
		}
	}
}
