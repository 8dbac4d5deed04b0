package elfdiff

import (
	"bytes"
	"debug/elf"
	"fmt"
	"slices"
	"strings"
)

// inclusion collects what a live patch takes along, from the changed functions outwards.
type inclusion struct {
	c         *comparison
	chunks    []*Chunk
	literals  map[string]*Chunk
	externals map[string]*SymbolRef
	originals map[string]*Symbol // undefined symbols of the original object by name
	todo      []*node
	exits     []*node // changed exit code of the kernel itself
	terminal  []byte  // ORC record that ends a function
	joined    []*node // see joinFolded
}

func (c *comparison) include() {
	k := &inclusion{c: c, literals: map[string]*Chunk{}, externals: map[string]*SymbolRef{}, originals: map[string]*Symbol{}}
	for _, s := range c.orig.object.Symbols {
		if s.Undefined() && s.Name != "" {
			k.originals[s.Name] = s
		}
	}
	k.terminal = terminator(c.patched)
	for _, n := range c.patched.nodes {
		if !n.subject() {
			continue
		}
		switch {
		case n.status == changed && k.neverCalled(n):
			k.exits = append(k.exits, n)
		case n.status == same && c.opts.BuiltIn && bootOnly(n) && !c.sameUnit(n):
			c.diff.NextBoot = append(c.diff.NextBoot, k.later(n)) // the author set it aside
		case n.status == changed && k.replaceable(n), n.status == fresh && !n.symbol.Local() && !discarded(n.section.Name):
			k.include(n)
		}
	}
	k.carryShared()
	k.includeJoined()
	k.carryCallbacks()
	k.carrySlots()
	for len(k.todo) > 0 {
		n := k.todo[0]
		k.todo = k.todo[1:]
		n.chunk.Relocs = k.fixups(n, append(slices.Clip(n.refs), k.readVariables(n)...), false)
		k.includeEntries(n)
	}
	k.settleExits()
	k.settleExports()
	c.inclusion = k
}

// rustHelper begins the names of functions that stand for C's inline ones in Rust code.
const rustHelper = "rust_helper_"

// replaceable refuses changed functions that nothing can redirect.
func (k *inclusion) replaceable(n *node) bool {
	r := Refusal{Symbol: n.name, Section: n.section.Name, Source: k.c.patched.object.declared(n.symbol)}
	switch {
	case gone(n.section.Name) || gone(n.pair.section.Name):
		r = k.bootRefusal(n)
	case k.c.grouped(n) != "":
		r.Class, r.Why = ClassGroup, "the function is in ELF section group "+k.c.grouped(n)+", so the linker may have kept the copy from any of several objects"
		r.Hint = "keep this function unchanged, and call a new function with a different name"
	case n.section.Name == ".static_call.text":
		r.Class, r.Why, r.Hint = ClassStaticCall, "the symbol is a static call trampoline", "keep static call definitions unchanged"
	case !n.pair.traceable && strings.HasPrefix(n.name, rustHelper):
		r.Class, r.Why = ClassNoHook, "this Rust helper wraps an inline function or macro that the patch changes, and has no ftrace hook"
		r.Hint = "ship the change in a new kernel; if Rust code can keep the old version, add AFLOAT_IGNORE_FUNCTION in rust/helpers/helpers.c"
	case !n.pair.traceable:
		r.Class, r.Why = ClassNoHook, "the function has no ftrace hook (notrace, noinstr, or built without tracing), so it cannot be redirected"
		r.Hint = "patch its callers instead, or ship the change in a new kernel"
		if !n.symbol.Local() && !n.pair.symbol.Local() {
			k.c.diff.Unhooked = append(k.c.diff.Unhooked, n.pair.name)
		}
	default:
		return true
	}
	k.c.refuse(r)
	return false
}

// include makes chunks of a node and, for a function, of its .cold parts.
func (k *inclusion) include(n *node) *Chunk {
	if n.chunk != nil {
		return n.chunk
	}
	if n.kind != kindCode || !n.function() {
		return k.add(n)
	}
	for _, part := range n.head().unit() {
		if part.padding != nil {
			// Directly before the function: a linker keeps the order of chunks.
			k.add(part.padding)
		}
		k.add(part)
		if part.broken != "" {
			k.c.refuse(Refusal{Class: ClassAssembly, Symbol: part.name, Section: part.section.Name,
				Why: "the function cannot be extracted from its section: " + part.broken, Hint: "keep this function unchanged"})
		}
	}
	return n.chunk
}

func (k *inclusion) add(n *node) *Chunk {
	c := &Chunk{Name: n.name, Type: elf.SHT_PROGBITS, Align: n.section.Align, Size: n.size, Data: n.data, Function: n.function()}
	if n.pair != nil {
		c.Name = n.pair.name
	}
	if n.symbol != nil {
		c.Global = !n.symbol.Local() && !n.pads // nothing calls what is before a function
	}
	c.Section, c.Flags = place(n)
	if n.data == nil {
		c.Type = elf.SHT_NOBITS
	}
	if n.function() {
		c.Align = max(16, c.Align)
	}
	if n.off%c.Align != 0 {
		// Cut out of a shared section: what it needs is not more than what its position had.
		c.Align = n.off & -n.off
	}
	n.chunk = c
	k.chunks = append(k.chunks, c)
	k.todo = append(k.todo, n)
	return c
}

// place is the section of the linked module that a node goes to.
func place(n *node) (string, elf.SectionFlag) {
	name, flags := n.section.Name, n.section.Flags&(elf.SHF_ALLOC|elf.SHF_WRITE|elf.SHF_EXECINSTR)
	switch {
	case n.kind == kindCode:
		return ".text", flags
	case strings.HasPrefix(name, percpu):
		return percpu, flags // the only one that the kernel's module loader knows
	case n.kind == kindSupport, dynamicDebug(name), name == ".data..ro_after_init":
		return name, flags
	case n.section.Type == elf.SHT_NOBITS:
		return ".bss", flags
	case flags&elf.SHF_WRITE != 0:
		return ".data", flags
	}
	return ".rodata", flags
}

// fixups turns references into relocations of the live patch. Direct ones must
// reach the carried code itself, as the entries of special sections do.
func (k *inclusion) fixups(from *node, refs []ref, direct bool) []SymbolReloc {
	out := make([]SymbolReloc, 0, len(refs))
	known := from.runningRefs()
	for _, r := range refs {
		if from.broken != "" && r.kind == elf.R_X86_64_PC8 {
			continue // include has refused the function for this short jump
		}
		target, err := k.target(from, r, direct)
		if err != nil {
			k.c.refuse(*err)
			continue
		}
		out = append(out, SymbolReloc{Offset: r.off, Type: r.kind, Target: target, Addend: r.addend, Known: known[r.running()]})
	}
	return out
}

// running is what a reference leads to in the running kernel, nil if that has none.
type running struct {
	node   *node
	symbol string // of another object
}

func (r ref) running() running {
	if r.node != nil {
		return running{node: r.node.pair}
	}
	return running{symbol: r.symbol.Name}
}

// runningRefs are the targets that the running version of a function has.
func (n *node) runningRefs() map[running]bool {
	out := map[running]bool{}
	if n.head().pair == nil {
		return out
	}
	for _, part := range n.head().pair.unit() {
		for _, r := range part.refs {
			if r.node != nil {
				out[running{node: r.node}] = true
			} else {
				out[running{symbol: r.symbol.Name}] = true
			}
		}
	}
	return out
}

func (k *inclusion) target(from *node, r ref, direct bool) (Target, *Refusal) {
	if r.node == nil {
		if r.symbol.Index != elf.SHN_UNDEF || r.symbol.Name == "" {
			return Target{}, k.reference(from, r, "a relocation points outside every section of the object")
		}
		return Target{Symbol: k.undefined(r.symbol)}, nil
	}
	switch r.node.kind {
	case kindCode:
		return k.code(from, r, direct)
	case kindSupport:
		return Target{Chunk: k.include(r.node)}, nil
	case kindTable:
		if r.node.entry.owner.head() != from.head() {
			return Target{}, k.reference(from, r, "a relocation points to another function's entry in "+r.node.section.Name)
		}
		return Target{Chunk: r.node.entry.carried()}, nil
	case kindStrings, kindConsts:
		if r.node.symbol == nil {
			return Target{Chunk: k.literal(r.node)}, nil
		}
	}
	return k.datum(from, r)
}

func (k *inclusion) reference(from *node, r ref, why string) *Refusal {
	return &Refusal{Class: ClassReference, Symbol: from.name, Section: from.section.Name,
		Source: k.c.patched.object.lineAt(from.section, from.off+r.off), Why: why, Hint: "rewrite this part of the patch to avoid the reference"}
}

// code resolves a reference to a function. Calls between carried functions stay
// inside the live patch. A stored pointer to a replaced function is to the
// original: it must stay valid when the live patch is gone, and is redirected until then.
func (k *inclusion) code(from *node, r ref, direct bool) (Target, *Refusal) {
	n := r.node
	if !n.function() {
		return Target{}, k.reference(from, r, "a relocation points to code outside any function")
	}
	head := n.head()
	inside := from.kind == kindCode && from.head() == head
	call := !direct && isBranch(from, r) // an entry's offsets are not the function's
	pointer := !call && (r.addend == 0 || PCRelative(r.kind) && r.addend == -4)
	switch {
	case direct, inside && !pointer, inside && n.parent != nil, from.kind == kindSupport && head.chunk != nil && !pointer,
		from.isDatum() && r.inside() && head.status == changed:
		return Target{Chunk: k.include(n)}, nil
	case head.status == fresh && n.section.Name == ".static_call.text":
		return Target{}, &Refusal{Class: ClassStaticCall, Symbol: n.name, Section: n.section.Name,
			Why: "the patch defines a new static call, but static calls are set up only at boot", Hint: "use a function pointer instead"}
	case head.status == fresh && discarded(n.section.Name):
		return Target{}, k.reference(from, r, "the code calls "+n.name+", an __init function that is freed after boot")
	case head.status == fresh, head.status == changed && call:
		return Target{Chunk: k.include(n)}, nil
	case n.parent != nil:
		return Target{}, k.reference(from, r, "the code jumps into "+n.name+", which is part of another function")
	}
	return Target{Symbol: k.existing(n)}, nil
}

// isBranch says that the relocation is the operand of a call or jump. The byte
// before a displacement from RIP is otherwise a ModRM byte below 0x40.
func isBranch(from *node, r ref) bool {
	if !PCRelative(r.kind) || from.kind != kindCode && from.kind != kindSupport || r.off == 0 {
		return false
	}
	return r.kind == elf.R_X86_64_PC8 || branchOperand(from.data, r.off)
}

// branchOperand reports whether the opcode of a call or a near jump precedes an offset, which must not be 0.
func branchOperand(code []byte, off uint64) bool {
	before := code[off-1]
	return before == 0xe8 || before == 0xe9 || before&0xf0 == 0x80 && off > 1 && code[off-2] == 0x0f
}

// datum resolves a reference to a variable or constant.
func (k *inclusion) datum(from *node, r ref) (Target, *Refusal) {
	n := r.node
	switch {
	case n.pair != nil:
		return Target{Symbol: k.existing(n)}, nil
	case n.kind == kindRegistry:
		return Target{}, &Refusal{Class: ClassSection, Symbol: n.name, Section: n.section.Name,
			Why: "the variable is new in a section that the kernel reads only at boot or module load", Hint: "remove the variable from the patch"}
	case discarded(n.section.Name):
		return Target{}, &Refusal{Class: ClassInit, Symbol: n.name, Section: n.section.Name,
			Why: "the variable is __initdata, which is freed after boot", Hint: "do not use __initdata in code that runs after boot"}
	case preparedAtBoot(n.section.Name):
		return Target{}, &Refusal{Class: ClassSection, Symbol: n.name, Section: n.section.Name,
			Source: k.c.patched.object.declared(n.symbol),
			Why:    "the variable is new in a section that is set up at boot and is not available to modules",
			Hint:   "define the variable without its section attribute"}
	case n.symbol == nil && n.section.Flags&elf.SHF_WRITE != 0 && !sanitizer(n.section.Name):
		return Target{}, k.reference(from, r, "a relocation points to unnamed writable data in "+n.section.Name)
	case n.chunk == nil && n.symbol != nil && k.c.forked(n) != nil:
		return Target{}, k.c.forked(n)
	}
	if n.namesake != "" {
		return Target{}, &Refusal{Class: ClassStaticLocal, Symbol: n.name, Section: n.section.Name,
			Source: k.c.patched.object.declared(n.symbol),
			Why:    "the patch removes a static variable with this name from " + n.namesake + ", which may or may not be the same variable",
			Hint:   "keep the declaration where it is, or rename the new variable"}
	}
	return Target{Chunk: k.newDatum(n)}, nil
}

func (k *inclusion) newDatum(n *node) *Chunk {
	if n.chunk == nil {
		k.c.diff.Data = append(k.c.diff.Data, Datum{Name: n.name, Section: n.section.Name, Size: n.size,
			Copy: n.symbol == nil || n.specialStatic})
	}
	return k.include(n)
}

// carryShared takes along the new variables that other objects of the patch use,
// and names the static symbols that have become global for them.
func (k *inclusion) carryShared() {
	for _, n := range k.c.patched.nodes {
		switch {
		case !n.wanted || discarded(n.section.Name):
		case n.pair != nil && n.pair.symbol.Local():
			k.c.diff.Exposed = append(k.c.diff.Exposed, k.existing(n))
			k.c.diff.refersTo = append(k.c.diff.refersTo, k.c.diff)
		case n.pair == nil && n.kind == kindData:
			if _, refusal := k.datum(n, ref{node: n}); refusal != nil {
				k.c.refuse(*refusal)
			}
		}
	}
}

// literal returns the chunk of a string or constant, one for each content.
func (k *inclusion) literal(n *node) *Chunk {
	section := ".rodata"
	if n.kind == kindStrings {
		section = ".rodata.str"
	}
	key := fmt.Sprint(section, n.section.Align, len(n.refs)) + string(n.data)
	if c, ok := k.literals[key]; ok && len(n.refs) == 0 {
		return c
	}
	align := n.section.Align
	if n.kind == kindStrings && n.off%align != 0 {
		align = 1
	}
	c := &Chunk{Section: section, Type: elf.SHT_PROGBITS, Flags: elf.SHF_ALLOC, Align: align, Size: n.size, Data: n.data}
	k.literals[key] = c
	k.chunks = append(k.chunks, c)
	return c
}

func (k *inclusion) undefined(s *Symbol) *SymbolRef {
	if e, ok := k.externals[s.Name]; ok {
		return e
	}
	e := &SymbolRef{Name: s.Name, Original: k.originals[s.Name]}
	k.externals[s.Name] = e
	return e
}

// existing refers to what the running kernel has.
func (k *inclusion) existing(n *node) *SymbolRef {
	if n.home != nil && n.pair.symbol.Local() {
		k.c.diff.refersTo = append(k.c.diff.refersTo, n.home)
	}
	return k.original(n.pair)
}

// original refers to a node of the original object.
func (k *inclusion) original(n *node) *SymbolRef {
	s := n.symbol
	key := s.Name
	if s.Local() {
		key = fmt.Sprintf("%s@%p", s.Name, s)
	}
	if e, ok := k.externals[key]; ok {
		return e
	}
	e := &SymbolRef{Name: s.Name, Defined: true, Local: s.Local(), Function: n.function(), Original: s}
	k.externals[key] = e
	return e
}

// includeEntries takes along what the special sections say about a carried function.
func (k *inclusion) includeEntries(n *node) {
	if n.kind != kindCode && n.kind != kindSupport {
		return
	}
	for _, t := range tables() {
		list := entriesOf(n, t.name)
		if n.pads && t.name != ".orc_unwind_ip" {
			continue // what the compiler says of padding, the kernel's own link drops too
		}
		for _, e := range list {
			k.includeEntry(n, e)
		}
		if t.name == ".orc_unwind_ip" {
			k.endFrames(n, list)
		}
	}
}

func (k *inclusion) includeEntry(n *node, e *entry) {
	s := k.c.patched.sectionNamed(e.table)
	if e.replacement != nil {
		k.include(e.replacement)
	}
	c := e.carried()
	*c = Chunk{
		Section: e.table, Type: elf.SHT_PROGBITS, Flags: s.Flags & (elf.SHF_ALLOC | elf.SHF_WRITE), Align: s.Align,
		EntSize: uint64(len(e.data)), Size: uint64(len(e.data)), Data: e.data, Entry: n.chunk,
	}
	c.Relocs = k.fixups(n, e.refs, true)
	k.chunks = append(k.chunks, c)
	k.c.diff.Special[e.table]++
	if e.orc != nil {
		k.addORC(n, e.orc)
	}
}

func (k *inclusion) addORC(n *node, record []byte) {
	k.chunks = append(k.chunks, &Chunk{
		Section: ".orc_unwind", Type: elf.SHT_PROGBITS, Flags: elf.SHF_ALLOC, Align: 1,
		EntSize: uint64(len(record)), Size: uint64(len(record)), Data: record, Entry: n.chunk,
	})
}

// endFrames ends the unwind information at the function's end, as objtool does
// at the end of a section: the function's neighbour is another one now.
func (k *inclusion) endFrames(n *node, list []*entry) {
	if n.pads || len(list) == 0 || k.terminal == nil || slices.ContainsFunc(list, func(e *entry) bool { return e.at == n.size }) {
		return
	}
	k.includeEntry(n, &entry{
		table: ".orc_unwind_ip", data: make([]byte, len(list[0].data)), owner: n, at: n.size, orc: k.terminal,
		refs: []ref{{kind: elf.R_X86_64_PC32, addend: int64(n.size), node: n}},
	})
}

// terminator finds the record that objtool puts at the end of each section.
func terminator(g *graph) []byte {
	for _, e := range g.entries {
		if e.orc != nil && e.owner.off+e.at == e.owner.section.Size {
			return bytes.Clone(e.orc)
		}
	}
	return nil
}

func (g *graph) sectionNamed(name string) *Section {
	for _, s := range g.object.Sections {
		if s.Name == name {
			return s
		}
	}
	return nil
}
