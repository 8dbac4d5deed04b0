package repository

import (
	"cmp"
	"fmt"
	"go/types"
	"slices"
	"strings"

	"golang.org/x/tools/go/ssa"
)

// flow is a points-to analysis that finds the writes to shared memory.
//
// Each value has the set of places that it may refer to. A place is an allocation in the source, or a field or the elements of
// another place. One place stands for all shared memory, and everything that is read from it refers to it again.
// A struct or an array as a value refers to the places that it was copied from.
//
// All calls of a function use the same sets, which can report too much. The analysis misses what
// reflection does, and what other modules' functions do beyond the tables in flow_calls_test.go.
type flow struct {
	*program
	shared  *place
	sets    map[setKey]*set
	work    []func()
	entered map[*ssa.Function]bool
	writes  []write
	// excused are the keys of caches and trusted that have applied.
	excused map[string]bool
}

type place struct {
	// content is what the place refers to. For a struct or a container, it is the places that were copied into it.
	content *set
	parts   map[string]*place
	// replaced are the fields that get another value right after the copy.
	replaced []string

	function *ssa.Function // set for a function value
	boxed    types.Type    // set for an interface value
	collects *place        // set for the yield function with which the standard library collects a sequence
}

type set struct {
	places   []*place
	has      map[*place]bool
	watchers []func(*place)
	// from and by say how it has got the shared place. Both may be nil.
	from *set
	by   ssa.Instruction
}

// setKey names a value, one of its results, or the allocations of a type.
type setKey struct {
	value       ssa.Value
	result      int // from 1
	allocations string
}

type write struct {
	to *set
	by ssa.Instruction
}

// The parts of containers. Other parts are fields.
const keys, elements = "keys", "elements"

func newFlow(p *program) *flow {
	f := &flow{program: p, shared: newPlace(), sets: map[setKey]*set{}, entered: map[*ssa.Function]bool{}, excused: map[string]bool{}}
	f.add(f.shared.content, f.shared)
	return f
}

func newPlace() *place { return &place{content: &set{}} }

// findings returns each write to shared memory, with the functions that the reference has passed.
func (f *flow) findings() (found []string) {
	for len(f.work) > 0 {
		round := f.work
		f.work = nil
		for _, do := range round {
			do()
		}
	}
	for _, w := range f.writes {
		if w.to != nil && w.to.has[f.shared] {
			found = append(found, f.describe(w))
		}
	}
	slices.Sort(found)
	return slices.Compact(found)
}

func (f *flow) describe(w write) string {
	var lines []string
	var last *ssa.Function
	for s := (&set{from: w.to, by: w.by}); s != nil; s = s.from {
		if s.by != nil && s.by.Parent() != last {
			last = s.by.Parent()
			at := f.Fset.Position(cmp.Or(s.by.Pos(), last.Pos()))
			lines = append(lines, fmt.Sprintf("%s:%d in %s", at.Filename, at.Line, nameOf(last)))
		}
	}
	return strings.Join(lines, "\n\tfrom ")
}

// add reports whether the place is new to the set. Here and below, a nil set is that of a value without references.
func (f *flow) add(s *set, p *place) bool {
	if s == nil || s.has[p] {
		return false
	}
	if s.has == nil {
		s.has = map[*place]bool{}
	}
	s.has[p], s.places = true, append(s.places, p)
	if watchers := s.watchers; len(watchers) > 0 {
		f.work = append(f.work, func() {
			for _, watch := range watchers {
				watch(p)
			}
		})
	}
	return true
}

// each calls do for each place that a set has, or gets later.
func (f *flow) each(s *set, do func(*place)) {
	if s == nil {
		return
	}
	s.watchers = append(s.watchers, do)
	for _, p := range s.places {
		do(p)
	}
}

// addFrom is add for a place that follows from another set.
func (f *flow) addFrom(to *set, p *place, from *set, by ssa.Instruction) {
	isNew := f.add(to, p)
	if isNew && p == f.shared {
		to.from, to.by = from, by
	}
}

func (f *flow) link(from, to *set, by ssa.Instruction) {
	if to != nil {
		f.each(from, func(p *place) { f.addFrom(to, p, from, by) })
	}
}

func isAggregate(t types.Type) bool {
	switch t.Underlying().(type) {
	case *types.Struct, *types.Array:
		return true
	}
	return false
}

// readPlace adds the value of type t that is stored in a place of the set from.
func (f *flow) readPlace(p *place, t types.Type, from, to *set, by ssa.Instruction) {
	if isAggregate(t) || p == f.shared {
		f.addFrom(to, p, from, by)
		return
	}
	f.link(p.content, to, by)
}

// partOf returns a place's field, keys or elements, which have the type t.
func (f *flow) partOf(p *place, name string, t types.Type) *place {
	if p == f.shared && caches[name] == "" {
		return p
	}
	if part := p.parts[name]; part != nil {
		return part
	}
	part := newPlace()
	if p.parts == nil {
		p.parts = map[string]*place{}
	}
	p.parts[name] = part
	if p == f.shared {
		f.excused[name] = true
	} else if !slices.Contains(p.replaced, name) {
		f.readPart(p.content, name, t, part.content, nil)
	}
	return part
}

func (f *flow) readPart(of *set, name string, t types.Type, to *set, by ssa.Instruction) {
	if to != nil && f.canRefer(t) {
		f.each(of, func(p *place) { f.readPlace(f.partOf(p, name, t), t, of, to, by) })
	}
}

func (f *flow) addressPart(of *set, name string, t types.Type, to *set, by ssa.Instruction) {
	holdsReferences := f.canRefer(t)
	f.each(of, func(p *place) {
		if holdsReferences || p == f.shared {
			f.addFrom(to, f.partOf(p, name, t), of, by)
		}
	})
}

// fillPart stores a value in a part of each private place.
func (f *flow) fillPart(of *set, name string, value ssa.Value, by ssa.Instruction) {
	f.each(of, func(p *place) {
		if p != f.shared {
			f.link(f.of(value), f.partOf(p, name, value.Type()).content, by)
		}
	})
}

// fill stores a value in each private place.
func (f *flow) fill(places, value *set, by ssa.Instruction) {
	if value == nil {
		return
	}
	f.each(places, func(p *place) {
		if p != f.shared {
			f.link(value, p.content, by)
		}
	})
}

func (f *flow) setOf(key setKey) *set {
	if f.sets[key] == nil {
		f.sets[key] = &set{}
	}
	return f.sets[key]
}

func (f *flow) of(v ssa.Value) *set {
	if _, isConstant := v.(*ssa.Const); isConstant || !f.canRefer(v.Type()) {
		return nil
	}
	if s := f.sets[setKey{value: v}]; s != nil {
		return s
	}
	s := f.setOf(setKey{value: v})
	switch v := v.(type) {
	case *ssa.Function:
		f.add(s, &place{content: &set{}, function: v})
	case *ssa.Global:
		f.add(s, newPlace())
		f.enter(v.Pkg.Func("init"))
	}
	return s
}

// result returns the set of one of an instruction's results.
func (f *flow) result(v ssa.Value, i int) *set {
	if _, several := v.Type().(*types.Tuple); several {
		return f.setOf(setKey{value: v, result: 1 + i})
	}
	return f.of(v)
}

func (f *flow) returned(fn *ssa.Function, i int) *set {
	return f.setOf(setKey{value: fn, result: 1 + i})
}

// allocations returns all private places that a pointer of a type can refer to.
func (f *flow) allocations(pointer types.Type) *set {
	return f.setOf(setKey{allocations: pointer.String()})
}

func (f *flow) allocate(v ssa.Value) *place {
	p := newPlace()
	f.add(f.of(v), p)
	return p
}

// fieldOf returns the full name and the type of a field of a struct, or of a pointer to one.
func fieldOf(t types.Type, i int) (string, types.Type) {
	if pointer, ok := t.Underlying().(*types.Pointer); ok {
		t = pointer.Elem()
	}
	field := t.Underlying().(*types.Struct).Field(i)
	if named, ok := types.Unalias(t).(*types.Named); ok {
		name := strings.TrimPrefix(named.Obj().Pkg().Path(), module+"internal/") + "." + named.Obj().Name() + "." + field.Name()
		if caches[name] != "" {
			return name, field.Type()
		}
	}
	return "." + field.Name(), field.Type() // which survives a conversion
}

// elementOf returns the type of the elements of a container, or of a pointer's target.
func elementOf(t types.Type) types.Type {
	if container, ok := t.Underlying().(interface{ Elem() types.Type }); ok {
		return container.Elem()
	}
	return types.Typ[types.Byte] // of a string
}
