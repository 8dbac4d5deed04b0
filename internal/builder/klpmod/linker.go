package klpmod

import (
	"debug/elf"
	"fmt"
	"maps"
	"slices"

	"github.com/afloat-project/afloat/internal/builder/elfdiff"
	"github.com/afloat-project/afloat/internal/builder/proof"
	"github.com/afloat-project/afloat/internal/model/kernel"
)

// linker is the state of one link. Its steps run once, in the order of Link.
type linker struct {
	spec     Spec
	stats    Stats
	refusals []elfdiff.Refusal

	chunks   []*chunk
	global   map[globalName]*elfdiff.Chunk
	exposed  map[globalName]*elfdiff.SymbolRef // static symbols that patched code of other objects uses
	proven   proof.Places                      // of all parts
	resolved map[reference]resolution

	sections  []*section // in file order
	byName    map[string]*section
	places    map[*elfdiff.Chunk]position
	imports   map[string]bool
	stateData map[uint64]*elfdiff.Chunk // what klp_state.data points to, by ID
	patch     *elfdiff.Chunk            // the klp_patch; filled in when all that it lists is known

	// anchor is the link address of klp_enable_patch if distances may be counted
	// from it, else 0; image is where symbols move with it.
	anchor   uint64
	image    [2]uint64
	idOffset int64 // of the build id from __start_notes
}

// chunk is a carried chunk with where it comes from; part and target are nil
// for those that the linker itself makes.
type chunk struct {
	*elfdiff.Chunk
	target *Target
	part   *Part
}

func (c *chunk) source() string {
	if c.part == nil {
		return ""
	}
	return c.part.Source
}

type globalName struct{ object, name string }

type reference struct {
	target *Target
	symbol *elfdiff.SymbolRef
}

func newLinker(spec Spec) *linker {
	return &linker{
		spec: spec, stats: Stats{Entries: map[string]int{}},
		global: map[globalName]*elfdiff.Chunk{}, exposed: map[globalName]*elfdiff.SymbolRef{}, proven: proof.Places{}, resolved: map[reference]resolution{},
		byName: map[string]*section{}, places: map[*elfdiff.Chunk]position{}, imports: map[string]bool{}, stateData: map[uint64]*elfdiff.Chunk{},
		patch: &elfdiff.Chunk{Name: "klp_patch", Section: ".data", Type: elf.SHT_PROGBITS, Flags: writable, Align: 32},
	}
}

func (l *linker) refuse(r elfdiff.Refusal) {
	l.refusals = append(l.refusals, r)
}

func (l *linker) note(format string, args ...any) {
	if n := fmt.Sprintf(format, args...); !slices.Contains(l.stats.Notes, n) {
		l.stats.Notes = append(l.stats.Notes, n)
	}
}

// gather lists all chunks and the names that other objects of the patch may use.
func (l *linker) gather() {
	known := map[*elfdiff.Chunk]bool{} // code of functions that the running kernel has
	l.eachPart(func(t *Target, p *Part) {
		maps.Copy(l.proven, p.Places)
		for _, e := range p.Diff.Exposed {
			l.exposed[globalName{t.Object, e.Name}] = e
		}
		for _, f := range p.Diff.Changed {
			known[f.Code] = true
		}
	})
	copies := map[*elfdiff.Chunk]bool{}
	l.eachPart(func(_ *Target, p *Part) {
		for _, f := range p.Diff.New {
			copies[f.Code] = f.Original != nil
		}
	})
	l.eachPart(func(t *Target, p *Part) {
		for _, c := range p.Diff.Chunks {
			l.chunks = append(l.chunks, &chunk{Chunk: c, target: t, part: p})
			if c.Global && c.Name != "" && !known[c] {
				l.define(t, p, c, copies[c])
			}
		}
		l.addMissingHooks(t, p)
	})
}

func (l *linker) eachPart(do func(*Target, *Part)) {
	for i := range l.spec.Targets {
		t := &l.spec.Targets[i]
		for j := range t.Parts {
			do(t, &t.Parts[j])
		}
	}
}

// define makes a new function or variable known to the patch's other objects.
// The running kernel must have none of the name: all that is not patched would
// go on using that one.
func (l *linker) define(t *Target, p *Part, c *elfdiff.Chunk, isCopy bool) {
	key := globalName{t.Object, c.Name}
	if l.global[key] != nil {
		l.refuse(elfdiff.Refusal{Class: elfdiff.ClassSymbol, Symbol: c.Name, Source: p.Source,
			Why: "two objects in the patch define this symbol", Hint: "make one definition static, or rename it"})
	}
	if !isCopy && l.has(t.Object, c.Name) {
		l.refuse(elfdiff.Refusal{Class: elfdiff.ClassSymbol, Symbol: c.Name, Source: p.Source,
			Why:  "the symbol is new in this file, but the running kernel defines it in another file, and unpatched code would keep using that definition",
			Hint: "patch the existing definition, or rename the new one"})
	}
	l.global[key] = c
}

// has says that an object as shipped has a global symbol of that name.
func (l *linker) has(object, name string) bool {
	if object != vmlinux {
		return l.moduleHas(object, name)
	}
	return slices.ContainsFunc(l.spec.Kernel.Kallsyms.Lookup(name), func(s kernel.Symbol) bool { return !isLocal(s.Type) && !l.thrownAway(s.Addr) })
}

const hookCall = "__fentry__"

// addMissingHooks makes the __mcount_loc entry of each function that calls
// __fentry__ and has none, so that ftrace turns the call into a no-op.
func (l *linker) addMissingHooks(t *Target, p *Part) {
	has := map[*elfdiff.Chunk]bool{}
	for _, c := range p.Diff.Chunks {
		if c.Section == "__mcount_loc" {
			for _, f := range c.Relocs {
				has[f.Target.Chunk] = true
			}
		}
	}
	for _, c := range p.Diff.Chunks {
		for _, f := range c.Relocs {
			if has[c] || f.Target.Symbol == nil || f.Target.Symbol.Name != hookCall || f.Offset == 0 {
				continue
			}
			has[c] = true
			entry := &elfdiff.Chunk{
				Section: "__mcount_loc", Type: elf.SHT_PROGBITS, Flags: elf.SHF_ALLOC, Align: 8, EntSize: 8, Size: 8, Data: make([]byte, 8), Entry: c,
				// The call's opcode is the byte before the field.
				Relocs: []elfdiff.SymbolReloc{{Type: elf.R_X86_64_64, Target: elfdiff.Target{Chunk: c}, Addend: int64(f.Offset) - 1}},
			}
			l.chunks = append(l.chunks, &chunk{Chunk: entry, target: t, part: p})
		}
	}
}
