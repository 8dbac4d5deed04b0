package elfdiff

import (
	"bytes"
	"debug/elf"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Slot is a function pointer of a writable table that the live patch sets, and restores on a revert.
type Slot struct {
	Table  string // the variable, as the running kernel names it
	Offset uint64
	Source string // file:line of the variable
	// Structs are the tags of the structs around the pointer, outermost first.
	// Member is the pointer's name in the last of them, and Header the file that defines that struct.
	Structs        []string
	Member, Header string
	// Old and New are the functions' names, "" for NULL.
	Old, New string
	// Record holds three pointers, at SlotAddress, SlotOld and SlotNew.
	Record *Chunk

	table         *node
	before, after *ref // nil for NULL
}

// The layout of Slot.Record. A live patch reads the record of the one that it replaces, so this must not change.
const (
	SlotAddress = iota * pointerSize
	SlotOld
	SlotNew
	slotRecordSize
)

const pointerSize = 8

// String returns the slot's name for messages.
func (s *Slot) String() string { return s.Table + "." + s.Member }

// Refusal refuses the change for a reason, which continues the sentence after "but".
func (s *Slot) Refusal(why string) Refusal {
	return Refusal{Class: ClassData, Symbol: s.Table, Source: s.Source, Why: "the function pointer " + s.Member + " changes, but " + why,
		Hint: "keep the table unchanged and patch its functions, or set the pointer in your own callbacks (AFLOAT_CALLBACKS) and waive the initializer with AFLOAT_IGNORE_DATA"}
}

// findSlots lists the slots of the writable tables in which nothing but function pointers change.
func (c *comparison) findSlots() {
	if !c.opts.Slots {
		return
	}
	for _, n := range c.patched.nodes {
		o := n.pair
		if o == nil || n.home != nil || !n.staysWritable() || !o.staysWritable() || c.sameContent(o, n) || c.keeps(n, o) {
			continue
		}
		for _, s := range c.changedSlots(o, n) {
			c.diff.Slots = append(c.diff.Slots, s)
			if s.before != nil && s.before.node != nil && s.before.node.pair == nil {
				c.retain(s.before.node) // the table points to it throughout both transitions
			}
		}
	}
	if len(c.diff.Slots) > 0 {
		c.keepStaticSignatures(c.diff.Slots[0].Table)
	} else if c.opts.SlotTable != "" {
		c.keepStaticSignatures(c.opts.SlotTable)
	}
}

// keepStaticSignatures redirects no static function to code with another signature. Until the transition
// ends, the table may point into the live patch being replaced, which calls them with the old arguments.
func (c *comparison) keepStaticSignatures(table string) {
	for _, o := range c.orig.nodes {
		if o.subject() && o.traceable && o.symbol.Local() && o.pair != nil && o.pair.home == nil {
			c.retainCallee(table, o)
		}
	}
}

// staysWritable reports whether a node is a single variable that can be written after boot.
func (n *node) staysWritable() bool {
	name := n.section.Name
	return n.kind == kindData && n.section.Flags&elf.SHF_WRITE != 0 && !discarded(name) && !preparedAtBoot(name) &&
		!strings.HasSuffix(name, readOnlyAfterInit) && !strings.HasPrefix(name, percpu) && !strings.HasPrefix(name, ".data.rel.ro")
}

// changedSlots returns nil if the two versions of a variable differ in anything else.
func (c *comparison) changedSlots(o, n *node) []*Slot {
	if o.size != n.size || !bytes.Equal(bytes.TrimRight(o.data, "\x00"), bytes.TrimRight(n.data, "\x00")) {
		return nil
	}
	var offsets []uint64
	for _, r := range slices.Concat(o.refs, n.refs) {
		offsets = append(offsets, r.off)
	}
	slices.Sort(offsets)
	var out []*Slot
	for _, off := range slices.Compact(offsets) {
		before, after := o.refAt(off), n.refAt(off)
		if before != nil && after != nil && c.sameRef(*before, *after) {
			continue
		}
		s := &Slot{Table: o.name, Offset: off, Source: c.patched.object.declared(n.symbol), table: n, before: before, after: after}
		var oldOK, newOK bool
		s.Old, oldOK = slotValue(before)
		s.New, newOK = slotValue(after)
		atomic := (o.off+off)%pointerSize == 0 && o.section.Align >= pointerSize
		if !oldOK || !newOK || !atomic || !s.locate(c.orig.object) {
			return nil
		}
		out = append(out, s)
	}
	return out
}

func (n *node) refAt(off uint64) *ref {
	if i := slices.IndexFunc(n.refs, func(r ref) bool { return r.off == off }); i >= 0 {
		return &n.refs[i]
	}
	return nil
}

// slotValue returns the name of a pointer's target, and whether that is NULL or a function that outlives boot.
func slotValue(r *ref) (name string, ok bool) {
	switch {
	case r == nil:
		return "", true
	case r.kind != elf.R_X86_64_64 || r.addend != 0:
		return "", false
	case r.node == nil:
		return r.symbol.Name, r.symbol.Undefined() && r.symbol.Bind != elf.STB_WEAK
	}
	return r.node.name, r.node.subject() && !discarded(r.node.section.Name)
}

// locate sets Structs, Member and Header. It reports whether the slot is a function pointer in a named struct.
func (s *Slot) locate(o *Object) bool {
	types, err := o.debug.variables()
	if err != nil {
		return false
	}
	variable, _ := o.declaration(s.table.pair.symbol)
	kind, off := variable.kind, int64(s.Offset)
	for range maxDepth {
		kind = strings.TrimLeft(kind, "[]0123456789")
		tag, isStruct := strings.CutPrefix(kind, "struct ")
		of := types.named[kind]
		if !isStruct || of == nil || of.size <= 0 {
			return false
		}
		member, inside, ok := of.memberAt(off % of.size)
		if !ok {
			return false
		}
		s.Structs, s.Member, s.Header = append(s.Structs, tag), member.name, of.file()
		if types.functionPointer(member.kind) {
			return true
		}
		kind, off = member.kind, inside
	}
	return false
}

// memberAt returns the member at an offset, and the offset inside it. It fails for padding and in a union.
func (s *shape) memberAt(off int64) (member part, inside int64, ok bool) {
	found := 0
	for _, p := range s.parts {
		if at, err := strconv.ParseInt(p.at, 10, 64); err == nil && off >= at && off < at+p.bytes {
			member, inside = p, off-at
			found++
		}
	}
	return member, inside, found == 1
}

func (d *declarations) functionPointer(kind string) bool {
	for range maxDepth {
		name := strings.TrimLeft(kind, "*")
		def := d.named["typedef "+name]
		if def == nil {
			break
		}
		kind = strings.TrimSuffix(kind, name) + def.kind
	}
	return strings.HasPrefix(kind, "*func(")
}

// carrySlots adds the record of each slot, and the function that the slot will point to.
func (k *inclusion) carrySlots() {
	for _, s := range k.c.diff.Slots {
		s.Record = &Chunk{Name: fmt.Sprintf("afloat_slot_%s_%d", s.Table, s.Offset), Section: ".rodata", Type: elf.SHT_PROGBITS, Flags: elf.SHF_ALLOC,
			Align: pointerSize, Size: slotRecordSize, Data: make([]byte, slotRecordSize)}
		k.chunks = append(k.chunks, s.Record)
		point := func(at uint64, to Target, addend uint64) {
			s.Record.Relocs = append(s.Record.Relocs, SymbolReloc{Offset: at, Type: elf.R_X86_64_64, Target: to, Addend: int64(addend)})
		}
		point(SlotAddress, Target{Symbol: k.existing(s.table)}, s.Offset)
		switch {
		case s.before == nil:
		case s.before.node == nil:
			point(SlotOld, Target{Symbol: k.undefined(s.before.symbol)}, 0)
		default:
			point(SlotOld, Target{Symbol: k.original(s.before.node)}, 0)
		}
		if s.after == nil {
			continue
		}
		to, refusal := k.target(s.table, *s.after, false)
		if refusal != nil {
			k.c.refuse(*refusal)
			continue
		}
		point(SlotNew, k.callable(to), 0)
	}
}

// callable returns a target for indirect calls. With IBT, a function of the running kernel whose address was
// never taken lacks its ENDBR, so it is reached through "endbr64; jmp FUNCTION".
func (k *inclusion) callable(to Target) Target {
	if to.Chunk != nil {
		return to
	}
	code := []byte{0xf3, 0x0f, 0x1e, 0xfa, 0xe9, 0, 0, 0, 0, 0xcc}
	thunk := &Chunk{Name: "afloat_thunk_" + to.Symbol.Name, Section: ".text", Type: elf.SHT_PROGBITS, Flags: elf.SHF_ALLOC | elf.SHF_EXECINSTR,
		Align: 16, Size: uint64(len(code)), Data: code, Function: true,
		Relocs: []SymbolReloc{{Offset: endbrSize + 1, Type: elf.R_X86_64_PLT32, Target: to, Addend: -4}}}
	k.chunks = append(k.chunks, thunk)
	return Target{Chunk: thunk}
}
