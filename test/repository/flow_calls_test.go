package repository

import (
	"go/types"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/tools/go/ssa"
)

// mutators match the built-in and standard functions that change an argument, by the argument's index.
var mutators = []*regexp.Regexp{
	regexp.MustCompile(`^(append|clear|copy|delete|slices\.(AppendSeq|Compact\w*|Delete\w*|Insert|Replace|Reverse|Sort|SortFunc|SortStableFunc)|maps\.(Copy|DeleteFunc|Insert)|` +
		`sort\.(Float64s|Ints|Slice|SliceStable|Sort|Stable|Strings)|\(\*(sync|sync/atomic|bytes|strings)\..+\)\.(Add|Clear|CompareAndSwap|Delete|Reset|Store|Swap|Write\w*))$`),
	regexp.MustCompile(`^(encoding/json\.Unmarshal|\(\*encoding/json\.Decoder\)\.Decode)$`),
}

func (f *flow) addCall(call ssa.CallInstruction) {
	c := call.Common()
	if builtin, ok := c.Value.(*ssa.Builtin); ok {
		f.callOutside(call, builtin.Name())
		return
	}
	if fn := c.StaticCallee(); fn != nil {
		f.callFunction(call, fn, nil)
		return
	}
	called := map[*ssa.Function]bool{}
	f.each(f.of(c.Value), func(p *place) {
		switch {
		case c.IsInvoke():
			f.callMethod(call, p)
		case p.function != nil && !called[p.function]:
			called[p.function] = true
			f.callFunction(call, p.function, nil)
		case p.collects != nil:
			f.yieldTo(p.collects, call)
		case p.function == nil: // a sequence of the standard library, or a function in shared memory
			f.feedCallbacks(call, &set{places: []*place{p}})
		}
	})
}

func (f *flow) callMethod(call ssa.CallInstruction, box *place) {
	c := call.Common()
	if box == f.shared {
		for _, method := range f.implementations(c) {
			f.callFunction(call, method, f.shared.content)
		}
		return
	}
	if selection := f.MethodSets.MethodSet(box.boxed).Lookup(c.Method.Pkg(), c.Method.Name()); selection != nil {
		f.callFunction(call, f.MethodValue(selection), box.content)
	}
}

// callFunction links a call to a function. receiver is set for a call through an interface.
func (f *flow) callFunction(call ssa.CallInstruction, fn *ssa.Function, receiver *set) {
	isOutside := fn.Blocks == nil || fn.Origin() != nil && fn.Origin().Blocks == nil
	if isOutside {
		f.callOutside(call, nameOf(fn))
		return
	}
	args, results := call.Common().Args, fn.Signature.Results().Len()
	if call.Value() == nil {
		results = 0
	}
	if trusted[nameOf(fn)] != "" {
		f.excused[nameOf(fn)] = true
		for i := range results {
			f.addFrom(f.result(call.Value(), i), f.shared, nil, call)
		}
		return
	}
	params := fn.Params
	if receiver != nil {
		f.link(receiver, f.of(params[0]), call)
		params = params[1:]
	}
	for i, arg := range args {
		f.link(f.of(arg), f.of(params[i]), call)
	}
	for i := range results {
		f.link(f.returned(fn, i), f.result(call.Value(), i), call)
	}
	isImport := fn.Name() == "init" && fn.Synthetic != "" // it is entered once its variables are used
	if !isImport {
		f.work = append(f.work, func() { f.enter(fn) })
	}
}

// callOutside adds the call of a function that has no body here.
func (f *flow) callOutside(call ssa.CallInstruction, name string) {
	args := call.Common().Args
	if len(args) == 0 {
		return
	}
	for i, mutator := range mutators {
		if mutator.MatchString(name) && !growsIntoCopy(name, args[i]) {
			f.writes = append(f.writes, write{f.of(unboxed(args[i])), call})
		}
	}
	if strings.HasPrefix(name, "slices.") || strings.HasPrefix(name, "maps.") {
		f.feedCallbacks(call, f.of(args[0]))
	}
	if name == "copy" || name == "maps.Copy" {
		f.fill(f.of(args[0]), f.of(args[1]), call)
	} else if result := call.Value(); result != nil {
		f.addOutsideResult(result, name)
	}
}

func (f *flow) addOutsideResult(call *ssa.Call, name string) {
	args, result := call.Call.Args, f.result(call, 0)
	first := f.of(args[0])
	switch name {
	case "slices.Clip", "slices.Grow", "ssa:wrapnilchk":
		f.link(first, result, call)
	case "cmp.Or", "slices.MaxFunc", "slices.MinFunc":
		f.readPart(first, elements, call.Type(), result, call)
	case "slices.Concat":
		f.readPart(first, elements, call.Type(), f.allocate(call).content, call)
	case "slices.Chunk":
		f.link(first, f.partOf(f.allocate(call), elements, args[0].Type()).content, call)
	case "maps.Keys":
		key := args[0].Type().Underlying().(*types.Map).Key()
		f.readPart(first, keys, key, f.partOf(f.allocate(call), elements, key).content, call)
	case "slices.Insert", "slices.Replace", "slices.AppendSeq", "append":
		f.copyInto(f.allocate(call), call, args[0], args[len(args)-1])
	default:
		returnsContainer := strings.HasPrefix(name, "slices.") || strings.HasPrefix(name, "maps.")
		if returnsContainer && result != nil {
			f.copyInto(f.allocate(call), call, args[0])
		}
	}
}

// copyInto gives a new container the elements of others, or of sequences.
func (f *flow) copyInto(container *place, call *ssa.Call, sources ...ssa.Value) {
	for _, source := range sources {
		from := f.of(source)
		f.each(from, func(p *place) {
			if p.function == nil {
				f.addFrom(container.content, p, from, call)
			} else if len(p.function.Params) > 0 {
				f.add(f.of(p.function.Params[0]), &place{content: &set{}, collects: container})
				f.enter(p.function)
			}
		})
	}
}

// partFor returns what the argument with an index stands for, in the call of a yield function or a callback.
func partFor(i int, params *types.Tuple) string {
	isKey := i == 0 && params.Len() == 2 && !types.Identical(params.At(0).Type(), params.At(1).Type())
	if isKey {
		return keys
	}
	return elements
}

func (f *flow) yieldTo(container *place, call ssa.CallInstruction) {
	for i, arg := range call.Common().Args {
		f.link(f.of(arg), f.partOf(container, partFor(i, call.Common().Signature().Params()), arg.Type()).content, call)
	}
}

// feedCallbacks gives the elements of some containers to the function that a call has as its last argument.
func (f *flow) feedCallbacks(call ssa.CallInstruction, containers *set) {
	args := call.Common().Args
	if len(args) == 0 {
		return
	}
	callback := args[len(args)-1]
	signature, isFunction := callback.Type().Underlying().(*types.Signature)
	if !isFunction || f.of(callback) == containers {
		return
	}
	f.each(f.of(callback), func(p *place) {
		if p.function == nil {
			return
		}
		f.enter(p.function)
		for i, param := range p.function.Params {
			f.readPart(containers, partFor(i, signature.Params()), param.Type(), f.of(param), call)
		}
	})
}

// growsIntoCopy reports whether a call extends a slice that has no spare capacity.
func growsIntoCopy(name string, slice ssa.Value) bool {
	grows := slices.Contains([]string{"append", "slices.Insert", "slices.AppendSeq"}, name)
	return grows && isOwnOrFull(slice, map[ssa.Value]bool{})
}

func unboxed(v ssa.Value) ssa.Value {
	if box, ok := v.(*ssa.MakeInterface); ok {
		return box.X
	}
	return v
}
