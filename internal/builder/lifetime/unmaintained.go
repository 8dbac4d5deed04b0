package lifetime

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// usage is how some functions use a datum.
type usage struct {
	stores  int      // places that write a value other than zero
	clears  int      // places that write zero
	escapes int      // places that pass its address on
	readers []string // functions that read a value from an earlier call
}

func (u usage) writes() int { return u.stores + u.clears + u.escapes }

func usageOf(d datum, functions ...*function) (u usage) {
	for _, f := range functions {
		if slices.Contains(f.body, d.name) {
			u.add(f, d)
		}
	}
	slices.Sort(u.readers)
	u.readers = slices.Compact(u.readers)
	return u
}

func (u *usage) add(f *function, d datum) {
	all := f.accesses()
	if upper(d.name) {
		all = slices.Concat(all, f.flagAccesses())
	}
	overwritten, assignmentEnd := false, 0
	for _, a := range all {
		switch {
		case !a.matches(d):
		case a.clears:
			u.clears++
		case a.write:
			u.stores++
			if f.numbered(a.at) != "" {
				assignmentEnd = f.statementEnd(a.at)
			}
			overwritten = overwritten || f.numbered(a.at) != "" && f.conditions()[a.at] == 0
		case a.escapes:
			u.escapes++
		case !overwritten && a.at >= assignmentEnd:
			u.readers = append(u.readers, f.name)
		}
	}
}

func (p *program) functions() (out []*function) {
	for _, v := range p.files {
		out = slices.AppendSeq(out, maps.Values(v.source.functions))
	}
	return out
}

// pointsTo reports whether any function has a pointer to a struct.
func (p *program) pointsTo(kind string) bool {
	return slices.ContainsFunc(p.functions(), func(f *function) bool { return slices.Contains(slices.Collect(maps.Values(f.pointers())), kind) })
}

// dropsGlobal reports whether the patch removes a function that is not static from the file.
func (p *pair) dropsGlobal(name string) bool {
	was := p.before.source.functions[name]
	return was != nil && !was.internal && p.after.source.functions[name] == nil
}

// unmaintained finds data that the old code reads and the new code no longer keeps up to date.
// The old code still runs during the transition, and again after a revert.
func unmaintained(files []*pair, before, after *lockModel) (out []Doubt) {
	reported := map[string]bool{}
	for _, p := range files {
		for _, name := range slices.Sorted(maps.Keys(p.before.source.functions)) {
			c := changedFunction{p, name, p.before.source.functions[name], cmp.Or(p.after.source.functions[name], &function{})}
			if slices.Equal(c.was.body, c.is.body) {
				continue
			}
			for _, w := range c.droppedWrites(before, after) {
				if reported[w.name] {
					continue
				}
				if !after.pointsTo(w.owner) { // the struct has a new name
					w.owner = ""
				}
				reader := w.staleReader(usageOf(w.datum, before.functions()...), usageOf(w.datum, after.functions()...))
				movedAway := p.dropsGlobal(name) && p.dropsGlobal(reader)
				if reader != "" && !movedAway {
					reported[w.name] = true
					out = append(out, Doubt{p.path, name, fmt.Sprintf("the function no longer writes %s, which the old %s reads: "+
						"after a revert, the old code finds a stale or unset value", w.name, reader)})
				}
			}
		}
	}
	return out
}

// droppedWrite is a datum that a function writes in fewer places than before.
type droppedWrite struct {
	datum
	inCallee  bool // the write is in a helper that is no longer called
	delegated bool // the object now goes to a function outside the patched files, which may write it
}

func (c changedFunction) droppedWrites(before, after *lockModel) (out []droppedWrite) {
	writers := []*function{c.was}
	for _, call := range c.was.calls() {
		g := before.called(c.was, call)
		if g == nil || c.is.file == nil || slices.Contains(c.is.body, g.name) {
			continue
		}
		if kept := after.callee(c.is, g.name); kept != nil && len(after.callers[kept]) < len(before.callers[g]) {
			writers = append(writers, g)
		}
	}
	seen := map[datum]bool{}
	for _, f := range writers {
		for _, a := range slices.Concat(f.accesses(), f.flagAccesses()) {
			// The address of a variable is mostly that of a table, which nothing writes.
			writes := a.write || a.escapes && isMember(f.body, a.at)
			if seen[a.datum] || !writes || f.unlinks(a.at) || c.gainsSetter(after.program, a.name) {
				continue
			}
			seen[a.datum] = true
			if was, is := usageOf(a.datum, f), usageOf(a.datum, c.is); is.stores < was.stores || is.writes() < was.writes() {
				out = append(out, droppedWrite{a.datum, f != c.was, c.delegates(after.program, f.body[f.chainStart(a.at)])})
			}
		}
	}
	return out
}

// unlinks reports whether a word is an argument of a removal from a list, which unlisted checks.
func (f *function) unlinks(at int) bool {
	c := f.within(at)
	return c != nil && strings.Contains(c.name, "list_del")
}

// gainsSetter reports whether the function newly calls a setter that is named after a member, such as dev_set_flag() for flags.
func (c changedFunction) gainsSetter(after *program, member string) bool {
	return slices.ContainsFunc(c.is.calls(), func(call call) bool {
		return strings.Contains(call.name, "set_"+strings.TrimSuffix(member, "s")) && after.called(c.is, call) == nil && !slices.Contains(c.was.body, call.name)
	})
}

// delegates reports whether the function newly passes a variable or flag to code that the patched files do not define.
func (c changedFunction) delegates(after *program, name string) bool {
	return slices.ContainsFunc(c.is.calls(), func(call call) bool {
		return hasArgument(call, name) && after.called(c.is, call) == nil && !slices.Contains(c.was.body, call.name)
	})
}

// staleReader returns an old function that depends on the dropped write, or "".
// While other writes remain, only a reader that the patch also drops counts: the rest work without it.
func (w droppedWrite) staleReader(was, is usage) string {
	fewer := is.stores+is.escapes < was.stores+was.escapes || is.writes() < was.writes()
	if w.inCallee {
		fewer = is.writes() <= was.writes()
	}
	// A call that got the address may only have read it, so it counts only if no other is left.
	maybeRead := was.stores+was.clears == 0 && is.escapes > 0
	if !fewer || maybeRead || len(was.readers) == 0 {
		return ""
	}
	if len(is.readers) < len(was.readers) {
		return was.readers[slices.IndexFunc(was.readers, func(name string) bool { return !slices.Contains(is.readers, name) })]
	}
	if was.stores > 0 && is.stores+is.escapes == 0 && !w.delegated {
		return was.readers[0]
	}
	return ""
}
