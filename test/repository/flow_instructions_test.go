package repository

import (
	"go/token"
	"go/types"
	"slices"

	"golang.org/x/tools/go/ssa"
)

// enter adds what a function does with references.
func (f *flow) enter(fn *ssa.Function) {
	isGeneric := fn != nil && fn.TypeParams().Len() > len(fn.TypeArgs()) // its instances are functions of their own
	if fn == nil || isGeneric || f.entered[fn] || isEdit(fn) {
		return
	}
	f.entered[fn] = true
	for _, block := range fn.Blocks {
		for _, in := range block.Instrs {
			f.addAllocation(in)
			f.addRead(in)
			f.addWrite(in)
			if call, ok := in.(ssa.CallInstruction); ok {
				f.addCall(call)
			}
		}
	}
}

func (f *flow) addAllocation(in ssa.Instruction) {
	switch in := in.(type) {
	case *ssa.Alloc:
		p := f.allocate(in)
		f.add(f.allocations(in.Type()), p)
		p.replaced = f.replacedFields(in)
	case *ssa.MakeSlice, *ssa.MakeMap, *ssa.MakeChan:
		f.allocate(in.(ssa.Value))
	case *ssa.MakeInterface:
		if f.of(in.X) != nil {
			box := f.allocate(in)
			box.boxed = in.X.Type()
			f.link(f.of(in.X), box.content, in)
		}
	case *ssa.MakeClosure:
		fn := in.Fn.(*ssa.Function)
		f.allocate(in).function = fn
		for i, captured := range fn.FreeVars {
			f.link(f.of(in.Bindings[i]), f.of(captured), in)
		}
		f.enter(fn)
	}
}

func (f *flow) addRead(in ssa.Instruction) {
	switch in := in.(type) {
	case *ssa.Phi:
		for _, edge := range in.Edges {
			f.link(f.of(edge), f.of(in), in)
		}
	case *ssa.ChangeType, *ssa.ChangeInterface, *ssa.Slice, *ssa.SliceToArrayPointer:
		f.link(f.of(*in.Operands(nil)[0]), f.of(in.(ssa.Value)), in)
	case *ssa.TypeAssert:
		f.addAssertion(in)
	case *ssa.Extract:
		f.link(f.result(in.Tuple, in.Index), f.of(in), in)
	case *ssa.Field:
		name, t := fieldOf(in.X.Type(), in.Field)
		f.readPart(f.of(in.X), name, t, f.of(in), in)
	case *ssa.FieldAddr:
		name, t := fieldOf(in.X.Type(), in.Field)
		f.addressPart(f.of(in.X), name, t, f.of(in), in)
	case *ssa.Index:
		f.readPart(f.of(in.X), elements, in.Type(), f.of(in), in)
	case *ssa.IndexAddr:
		f.addressPart(f.of(in.X), elements, elementOf(in.Type()), f.of(in), in)
	case *ssa.Lookup:
		f.readPart(f.of(in.X), elements, elementOf(in.X.Type()), f.result(in, 0), in)
	case *ssa.Next:
		ranged := in.Iter.(*ssa.Range).X
		if m, isMap := ranged.Type().Underlying().(*types.Map); isMap {
			f.readPart(f.of(ranged), keys, m.Key(), f.result(in, 1), in)
			f.readPart(f.of(ranged), elements, m.Elem(), f.result(in, 2), in)
		}
	case *ssa.UnOp:
		f.addLoad(in)
	case *ssa.Select:
		f.addSelect(in)
	case *ssa.Return:
		for i, v := range in.Results {
			f.link(f.of(v), f.returned(in.Parent(), i), in)
		}
	}
}

func (f *flow) addLoad(in *ssa.UnOp) {
	from, to := f.of(in.X), f.result(in, 0)
	if to == nil {
		return
	}
	if in.Op == token.ARROW {
		f.readPart(from, elements, elementOf(in.X.Type()), to, in)
		return
	}
	if !f.readsOwnAssignment(in) {
		f.each(from, func(p *place) { f.readPlace(p, in.Type(), from, to, in) })
	}
}

func (f *flow) addAssertion(in *ssa.TypeAssert) {
	from, to := f.of(in.X), f.result(in, 0)
	f.each(from, func(box *place) {
		switch {
		case box == f.shared || types.IsInterface(in.AssertedType):
			f.addFrom(to, box, from, in)
		case types.Identical(box.boxed, in.AssertedType):
			f.link(box.content, to, in)
		}
	})
}

func (f *flow) addSelect(in *ssa.Select) {
	const firstReceived = 2 // after the index and recvOk
	received := slices.DeleteFunc(slices.Clone(in.States), func(s *ssa.SelectState) bool { return s.Send != nil })
	for i, s := range received {
		f.readPart(f.of(s.Chan), elements, elementOf(s.Chan.Type()), f.result(in, firstReceived+i), in)
	}
	for _, s := range in.States {
		if s.Send != nil {
			f.fillPart(f.of(s.Chan), elements, s.Send, in)
		}
	}
}

func (f *flow) addWrite(in ssa.Instruction) {
	switch in := in.(type) {
	case *ssa.Store:
		f.writes = append(f.writes, write{f.of(in.Addr), in})
		f.fill(f.of(in.Addr), f.of(in.Val), in)
	case *ssa.MapUpdate:
		f.writes = append(f.writes, write{f.of(in.Map), in})
		f.fillPart(f.of(in.Map), keys, in.Key, in)
		f.fillPart(f.of(in.Map), elements, in.Value, in)
	case *ssa.Send:
		f.fillPart(f.of(in.Chan), elements, in.X, in)
	}
}
