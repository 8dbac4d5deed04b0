package repository

import (
	"slices"

	"golang.org/x/tools/go/ssa"
)

// The analysis ignores the order of statements, except for the idioms here, which make a private copy.

// usesOf returns the loads and stores of a field through the same pointer as the given address.
func usesOf(field *ssa.FieldAddr) (loads []*ssa.UnOp, stores []*ssa.Store) {
	if field.X.Referrers() == nil { // a global
		return nil, nil
	}
	for _, in := range *field.X.Referrers() {
		same, isField := in.(*ssa.FieldAddr)
		if !isField || same.Field != field.Field {
			continue
		}
		for _, use := range *same.Referrers() {
			if load, ok := use.(*ssa.UnOp); ok {
				loads = append(loads, load)
			} else if store, ok := use.(*ssa.Store); ok && store.Addr == same {
				stores = append(stores, store)
			}
		}
	}
	return loads, stores
}

// readsOwnAssignment reports whether a load has the form "r.Policy = new(*r.Policy); r.Policy.Name = ...", and then links it to the assigned values.
func (f *flow) readsOwnAssignment(load *ssa.UnOp) bool {
	field, isField := load.X.(*ssa.FieldAddr)
	if !isField || isAggregate(load.Type()) {
		return false
	}
	_, stores := usesOf(field)
	if !slices.ContainsFunc(stores, func(s *ssa.Store) bool { return precedes(s, load) }) {
		return false
	}
	for _, s := range stores {
		f.link(f.of(s.Val), f.of(load), load)
	}
	return true
}

// replacedFields returns the fields of a copy that always get a new value, as in "c := *r; c.Waves = slices.Clone(c.Waves)".
// It links the loads before that to the original.
func (f *flow) replacedFields(variable *ssa.Alloc) (replaced []string) {
	var copies []*ssa.Store
	var fields []*ssa.FieldAddr
	for _, in := range *variable.Referrers() {
		if store, ok := in.(*ssa.Store); ok && store.Addr == variable {
			copies = append(copies, store)
		} else if field, ok := in.(*ssa.FieldAddr); ok {
			fields = append(fields, field)
		}
	}
	if len(copies) != 1 {
		return nil
	}
	for _, field := range fields {
		name, t := fieldOf(variable.Type(), field.Field)
		loads, stores := usesOf(field)
		i := slices.IndexFunc(stores, func(s *ssa.Store) bool { return precedes(copies[0], s) && alwaysFollows(copies[0], s) })
		if i < 0 || slices.Contains(replaced, name) {
			continue
		}
		replaced = append(replaced, name)
		for _, load := range loads {
			if !precedes(stores[i], load) {
				f.readPart(f.of(copies[0].Val), name, t, f.of(load), load)
			}
		}
	}
	return replaced
}

// precedes reports whether every way to b passes a.
func precedes(a, b ssa.Instruction) bool {
	if a.Block() != b.Block() {
		return a.Block().Dominates(b.Block())
	}
	return slices.Index(a.Block().Instrs, a) < slices.Index(b.Block().Instrs, b)
}

// alwaysFollows reports whether every way from a out of the function passes b.
func alwaysFollows(a, b ssa.Instruction) bool {
	reached := []*ssa.BasicBlock{a.Block()}
	for i := 0; i < len(reached); i++ {
		if reached[i] == b.Block() {
			continue
		}
		if len(reached[i].Succs) == 0 {
			return false
		}
		for _, next := range reached[i].Succs {
			if !slices.Contains(reached, next) {
				reached = append(reached, next)
			}
		}
	}
	return true
}

// isOwnOrFull reports whether appending to a slice cannot reach another's array: it is clipped, or the result of an append.
func isOwnOrFull(slice ssa.Value, seen map[ssa.Value]bool) bool {
	if seen[slice] {
		return true
	}
	seen[slice] = true
	switch v := slice.(type) {
	case *ssa.Slice:
		return v.Max != nil && v.Max == v.High
	case *ssa.Phi:
		return !slices.ContainsFunc(v.Edges, func(edge ssa.Value) bool { return !isOwnOrFull(edge, seen) })
	case *ssa.Call:
		callee := v.Call.StaticCallee()
		return v.Call.Value.Name() == "append" || callee != nil && nameOf(callee) == "slices.Clip"
	}
	return false
}
