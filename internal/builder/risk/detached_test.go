package risk

import (
	"testing"

	"github.com/afloat-project/afloat/internal/builder/elfdiff"
)

func TestDetached(t *testing.T) {
	code := func(to ...elfdiff.Target) *elfdiff.Chunk {
		c := &elfdiff.Chunk{Section: ".text", Function: true}
		for _, target := range to {
			c.Relocs = append(c.Relocs, elfdiff.SymbolReloc{Target: target})
		}
		return c
	}
	kernels, text := elfdiff.Target{Symbol: &elfdiff.SymbolRef{Name: "schedule"}}, &elfdiff.Chunk{Section: ".rodata.str"}
	replaced := code(kernels)
	diff := func(change func(*elfdiff.Diff)) *elfdiff.Diff {
		d := &elfdiff.Diff{Changed: []elfdiff.Func{{Code: replaced}}, Chunks: []*elfdiff.Chunk{
			replaced, {Section: ".return_sites", Entry: replaced, Relocs: []elfdiff.SymbolReloc{{Target: elfdiff.Target{Chunk: replaced}}}},
		}}
		change(d)
		return d
	}
	for name, tc := range map[string]struct {
		change func(*elfdiff.Diff)
		want   bool
	}{
		"a replaced function alone": {func(*elfdiff.Diff) {}, true},
		"a new function":            {func(d *elfdiff.Diff) { d.New = []elfdiff.Func{{}} }, false},
		"a callback":                {func(d *elfdiff.Diff) { d.Callbacks = make([]elfdiff.Callbacks, 1) }, false},
		"a state":                   {func(d *elfdiff.Diff) { d.States = make([]elfdiff.State, 1) }, false},
		"a text":                    {func(d *elfdiff.Diff) { d.Chunks = append(d.Chunks, text) }, false},
		"code split off":            {func(d *elfdiff.Diff) { d.Chunks = append(d.Chunks, code()) }, false},
		"its own address": {func(d *elfdiff.Diff) {
			self := code(kernels)
			self.Relocs = append(self.Relocs, elfdiff.SymbolReloc{Target: elfdiff.Target{Chunk: self}})
			d.Changed, d.Chunks = append(d.Changed, elfdiff.Func{Code: self}), append(d.Chunks, self)
		}, false},
	} {
		if got := Detached([]*elfdiff.Diff{diff(func(*elfdiff.Diff) {}), diff(tc.change)}); got != tc.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}
