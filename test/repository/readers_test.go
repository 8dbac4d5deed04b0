package repository

import (
	"go/types"
	"maps"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/ssa"
)

// readers answer operators. Whatever they get of the fleet, by any handle, they must not change.
var readers = []string{"server/query", "server/preview", "server/view", "server/standing", "server/attention", "server/remedy", "server/web", "engine/explain"}

// fleetTypes lead to the engine's state, the inventory, the index or the hosts.
var fleetTypes = []string{"*server/loop.Fleet", "*engine/state.State", "*engine/inventory.Inventory", "*engine/index.View", "*server/contact.Host"}

// caches are the fields that a reader may fill, with the reason why that changes no decision.
var caches = map[string]string{
	"engine/index.View.index":   "the index and its planners follow from the state; the tests in engine/control/readers_test.go show that reading changes no decision",
	"engine/state.State.parsed": "each policy follows from its text",
	"server/cluster.peers.all":  "it has a lock of its own, and drops only servers that are long gone",
}

// trusted are the functions that the check does not enter, with the reason. Their results count as shared.
var trusted = map[string]string{
	"(*engine/inventory.Inventory).Hosts":   "it sorts the IDs when they are first needed",
	"(*engine/state.State).Limits":          "it parses the stored policies when they are first needed",
	"(*server/catalog.Shelf).WithdrawnFor":  "it sorts the withdrawn bundles when they are first needed",
	"(*engine/index.Index).clearRelabelled": "readers reach it only while they build a private index, for which it does nothing",
}

// isEdit reports whether a function is a subsystem's change of the fleet, which a reader may ask for.
func isEdit(fn *ssa.Function) bool {
	isEditor := func(p *ssa.Parameter) bool { return typeName(p.Type()) == "*server/loop.Editor" }
	return slices.ContainsFunc(fn.Params, isEditor)
}

const controls = "../test/repository/testdata/readers"

func typeName(t types.Type) string { return shortName(t.String()) }

// addReader marks what a function and its literals get through a reader's handle, and all of the fleet in a package of readers.
func (f *flow) addReader(fn *ssa.Function, onlyReads bool) {
	if onlyReads {
		f.enter(fn)
	}
	if onlyReads && fn.Signature.Recv() != nil {
		f.link(f.allocations(fn.Params[0].Type()), f.of(fn.Params[0]), nil)
	}
	for _, param := range fn.Params {
		name := typeName(param.Type())
		if name == "*server/loop.Fleet" || onlyReads && slices.Contains(fleetTypes, name) {
			f.share(param)
		}
	}
	for _, block := range fn.Blocks {
		for _, in := range block.Instrs {
			if call, ok := in.(ssa.CallInstruction); ok {
				f.addQueries(call)
			}
		}
	}
	for _, literal := range fn.AnonFuncs {
		f.addReader(literal, onlyReads)
	}
}

func (f *flow) share(param *ssa.Parameter) {
	f.enter(param.Parent())
	f.add(f.of(param), f.shared)
}

// addQueries marks the parameters of the functions that a call hands to a loop.Reader.
func (f *flow) addQueries(call ssa.CallInstruction) {
	args := call.Common().Args
	if !slices.ContainsFunc(args, func(v ssa.Value) bool { return typeName(v.Type()) == "server/loop.Reader" }) {
		return
	}
	for _, arg := range args {
		query := functionOf(arg)
		for i := 0; query != nil && i < len(query.Params); i++ {
			if slices.Contains(fleetTypes, typeName(query.Params[i].Type())) {
				f.enter(call.Parent()) // the query may leave references in its variables
				f.share(query.Params[i])
			}
		}
	}
}

// functionOf returns nil unless a value is a known function.
func functionOf(v ssa.Value) *ssa.Function {
	if closure, ok := v.(*ssa.MakeClosure); ok {
		v = closure.Fn
	}
	fn, _ := v.(*ssa.Function)
	return fn
}

func TestReadersChangeNothing(t *testing.T) {
	t.Parallel()
	p := loadProgram(t, "./server/...", controls)
	all := p.functions()
	isControl := func(fn *ssa.Function) bool { return strings.HasSuffix(packageOf(fn), "/testdata/readers") }

	f := newFlow(p)
	for _, fn := range all {
		if !isControl(fn) {
			f.addReader(fn, within(packageOf(fn), readers))
		}
	}
	for _, found := range f.findings() {
		t.Errorf("a reader changes the fleet at %s", found)
	}
	for _, name := range slices.Concat(slices.Sorted(maps.Keys(caches)), slices.Sorted(maps.Keys(trusted))) {
		if !f.excused[name] {
			t.Errorf("%s is excused, but no reader reaches it", name)
		}
	}

	tried := 0
	for _, fn := range all {
		writes, reads := strings.HasPrefix(fn.Name(), "Writes"), strings.HasPrefix(fn.Name(), "Reads")
		if !isControl(fn) || !writes && !reads {
			continue
		}
		tried++
		f := newFlow(p)
		f.addReader(fn, !strings.HasSuffix(fn.Name(), "InSubsystem"))
		if found := f.findings(); writes != (len(found) > 0) {
			t.Errorf("control %s: found %d writes: %s", fn.Name(), len(found), strings.Join(found, "\n"))
		}
	}
	if tried < 30 {
		t.Errorf("tried only %d controls", tried)
	}
}
