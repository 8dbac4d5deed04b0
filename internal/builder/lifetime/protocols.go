package lifetime

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// protocols finds changed agreements between functions.
//
// The kernel switches each task separately, once no patched function is on its stack. So one call
// runs one version throughout, and a step may move between a caller and its callee. But other tasks
// run the other version at the same time, on the same objects.
func protocols(files []*pair) []Doubt {
	l := compareLocking(files)
	var guards []Doubt // one for each function
	for _, d := range slices.Concat(l.reguarded(), l.relocked(), l.unreferenced()) {
		if !slices.ContainsFunc(guards, d.SamePlace) {
			guards = append(guards, d)
		}
	}
	return slices.Concat(l.reordered(), guards, shifted(files), unmaintained(files, l.before, l.after))
}

// SamePlace reports whether two warnings are about one function.
func (d Doubt) SamePlace(o Doubt) bool { return d.File == o.File && d.Function == o.Function }

// Protocols returns the warnings of Doubts about locks and unwritten members, for files of several diffs.
// It compares the files of each directory that has more than one.
func Protocols(files Sources) (out []Doubt) {
	for _, folder := range byFolder(pairsOf(files)) {
		if len(folder) > 1 {
			out = append(out, protocols(folder)...)
		}
	}
	return out
}

// locking is the locking of some files before and after a patch.
type locking struct {
	before, after *lockModel
	// functions are those that changed or were renamed, and those that get their lock from a changed helper.
	functions []changedFunction
	// newWait is a grace period that the patch adds, and oldWait one that it removes.
	newWait, oldWait gracePeriod
}

func compareLocking(files []*pair) locking {
	before, after := programsOf(files)
	namer := newLockNamer(slices.Concat(before.files, after.files))
	l := locking{before: newLockModel(before, namer), after: newLockModel(after, namer), functions: changedFunctions(files),
		newWait: addedGracePeriod(before, after), oldWait: addedGracePeriod(after, before)}
	for _, p := range files {
		l.functions = append(l.functions, p.successors()...)
	}
	sameLocks := func(was, is *function) bool {
		return maps.EqualFunc(l.before.of(was).levels, l.after.of(is).levels, slices.Equal)
	}
	for i := 0; i < len(l.functions); i++ { // the list grows
		for _, s := range l.after.callers[l.functions[i].is] {
			in := files[slices.IndexFunc(files, func(p *pair) bool { return p.after.source == s.caller.file })]
			c := changedFunction{in, s.caller.name, in.before.source.functions[s.caller.name], s.caller}
			if c.was != nil && !slices.Contains(l.functions, c) && !sameLocks(c.was, c.is) {
				l.functions = append(l.functions, c)
			}
		}
	}
	return l
}

// successors pairs each callback with the one that it replaces under another name: in the same
// member of a table, or as a new function with the parameters of a deleted one.
func (p *pair) successors() (out []changedFunction) {
	before, after := p.before.source, p.after.source
	for _, old := range slices.Sorted(maps.Keys(before.functions)) {
		was, role := before.functions[old], before.roles[old]
		deleted, leftTable := after.functions[old] == nil, role != "" && after.roles[old] != role
		if !deleted && !leftTable {
			continue
		}
		for _, name := range slices.Sorted(maps.Keys(after.functions)) {
			is := after.functions[name]
			sameSlot := leftTable && after.roles[name] == role && before.roles[name] != role
			renamed := deleted && before.functions[name] == nil && slices.Equal(was.head, is.head) && before.handsOut(old) && after.handsOut(name)
			if sameSlot || renamed {
				out = append(out, changedFunction{p, name, was, is})
			}
		}
	}
	return out
}

func (r resource) isRefcount() bool {
	return r.kind == reference && !strings.HasPrefix(r.name, listEntry) && !strings.HasPrefix(r.name, memoryOf)
}

func (r resource) isLock() bool {
	name, _, _ := strings.Cut(r.name, " ")
	_, n := lockSubject(name)
	return r.kind == pairing && n != 0
}

// shifted finds one half of a pair that moves to a function of another call: a lock, an unlock,
// or the taking of a reference. A moved release of a reference is refused, see references.
func shifted(files []*pair) (out []Doubt) {
	before, after := programsOf(files)
	users := allUsers(files)
	for _, of := range slices.SortedFunc(maps.Keys(users), func(a, b resource) int { return cmp.Or(cmp.Compare(a.name, b.name), cmp.Compare(a.kind, b.kind)) }) {
		if len(users[of]) < 2 || !of.isLock() && !of.isRefcount() {
			continue
		}
		t := transition{before, after, of, users[of]}
		report := func(side int, what string) {
			if from, to, found := t.shift(side); found && before.releases(of) {
				out = append(out, Doubt{to.in.path, to.name, fmt.Sprintf("the function now %s (%s) in place of %s: "+
					"if the patch is applied or reverted between the two, that happens twice or never", what, of.name, from.name)})
			}
		}
		if of.isLock() {
			report(keeps, "takes a lock")
			report(drops, "releases a lock")
		} else {
			report(keeps, "takes a reference")
		}
	}
	return out
}

// shift returns a function that no longer keeps or drops the resource, and one of another call that newly does.
func (t transition) shift(side int) (from, to user, found bool) {
	for _, a := range t.reversed().unbalanced(side) {
		for _, b := range t.unbalanced(side) {
			together := slices.ContainsFunc(slices.Concat(t.from.files, t.to.files), func(v *version) bool {
				return v.source.leads(a.name, b.name, map[string]bool{}) || v.source.leads(b.name, a.name, map[string]bool{})
			})
			moves := a.toward(side) > 0 && b.toward(side) > 0
			if moves && a.was != nil && b.was != nil && !together {
				return a, b, true
			}
		}
	}
	return from, to, false
}

// releases reports whether any function releases a resource. Without that, a get_x() is only an accessor.
func (p *program) releases(of resource) bool {
	return slices.ContainsFunc(p.functions(), func(f *function) bool {
		return slices.ContainsFunc(f.steps()[of], func(s step) bool { return s.outcomes[0] < 0 })
	})
}
