package elfdiff

import (
	"cmp"
	"debug/dwarf"
	"debug/elf"
	"encoding/binary"
	"fmt"
	"slices"
	"sort"
)

// declaration is what the source says of a variable: which one it is, whatever
// number the compiler appends to its name.
type declaration struct {
	function string // whose own it is; "" at file scope
	name     string
	kind     string // "struct ratelimit_state", "[]char": without qualifiers
}

// declaration returns what the debug information has for the symbol of a
// variable; false if it has nothing, as for what the compiler itself makes.
func (o *Object) declaration(s *Symbol) (declaration, bool) {
	if o.debug.declared == nil || s == nil {
		return declaration{}, false
	}
	all, _ := o.debug.declared() // CompareTypes reports damage
	d, ok := all[s]
	return d, ok
}

// readDeclarations finds the variables that have an address. The compiler
// describes one of an inlined function once, in the function it belongs to.
func readDeclarations(info *debugInfo, o *Object) (out map[*Symbol]declaration, err error) {
	w := scopeWalk{info: info, out: map[*Symbol]declaration{}, types: newKinds(info)}
	if w.inline, err = addresses(info.file, o, ".rela.debug_info"); err != nil {
		return nil, err
	}
	if w.indexed, err = addresses(info.file, o, ".rela.debug_addr"); err != nil {
		return nil, err
	}
	err = w.walk()
	return w.out, err
}

// address is a place of the debug information that the linker fills with that of a datum.
type address struct {
	at     uint64
	symbol *Symbol
}

// addresses lists those of one section, by their place.
func addresses(f *elf.File, o *Object, relocs string) ([]address, error) {
	rela := f.Section(relocs)
	if rela == nil {
		return nil, nil
	}
	data, err := content(rela)
	if err != nil {
		return nil, err
	}
	var out []address
	for ; len(data) >= relaSize; data = data[relaSize:] {
		n := binary.LittleEndian.Uint32(data[12:])
		if elf.R_X86_64(binary.LittleEndian.Uint32(data[8:])) != elf.R_X86_64_64 || uint64(n) >= uint64(len(o.Symbols)) {
			continue
		}
		if s := datumAt(o.Symbols[n], binary.LittleEndian.Uint64(data[16:])); s != nil {
			out = append(out, address{binary.LittleEndian.Uint64(data), s})
		}
	}
	slices.SortStableFunc(out, func(a, b address) int { return cmp.Compare(a.at, b.at) })
	return out, nil
}

// datumAt returns the symbol of the datum that a relocation means.
func datumAt(s *Symbol, addend uint64) *Symbol {
	if s.Section == nil || s.Section.Code() {
		return nil
	}
	if s.Type != elf.STT_SECTION && addend == 0 {
		return s
	}
	at := s.Value + addend
	list := s.Section.Symbols
	i := sort.Search(len(list), func(i int) bool { return list[i].Value >= at })
	if i == len(list) || list[i].Value != at {
		return nil
	}
	return list[i]
}

// scopeWalk goes through the functions and file scope of one object.
type scopeWalk struct {
	info            *debugInfo
	inline, indexed []address
	base            int64 // of the unit's addresses in .debug_addr
	depth           int   // 1 at file scope
	functions       []scopeStart
	open            *openVariable
	types           kinds
	out             map[*Symbol]declaration
}

type scopeStart struct {
	at   dwarf.Offset
	name string
}

// openVariable is one whose entry ends where the next begins.
type openVariable struct {
	*dwarf.Entry
	function string
}

func (w *scopeWalk) walk() error {
	r, last := w.info.data.Reader(), dwarf.Offset(0)
	for range w.info.most + 1 {
		e, err := r.Next()
		switch {
		case err != nil:
			return err
		case e == nil:
			w.close(dwarf.Offset(w.info.most))
			return nil
		case e.Tag == 0:
			w.depth--
			continue
		case e.Offset != 0 && e.Offset <= last:
			return errBackwards
		}
		last = e.Offset
		w.close(e.Offset)
		if !w.enter(e) {
			if err := skipChildren(r, e); err != nil {
				return err
			}
		} else if e.Children {
			w.depth++
		}
	}
	return fmt.Errorf("malformed debug information: more than %d entries", w.info.most)
}

// enter looks at an entry and says whether those in it matter.
func (w *scopeWalk) enter(e *dwarf.Entry) bool {
	switch e.Tag {
	case dwarf.TagCompileUnit:
		w.depth = 0
		w.base, _ = e.Val(dwarf.AttrAddrBase).(int64)
	case dwarf.TagSubprogram:
		if w.depth > 1 { // only declared here: the kernel's macros do that under names that count
			return false
		}
		name, _ := e.Val(dwarf.AttrName).(string)
		w.functions = append(w.functions, scopeStart{e.Offset, name})
	case dwarf.TagLexDwarfBlock:
	case dwarf.TagVariable:
		if outlives(e) {
			w.open = &openVariable{Entry: e}
			if w.depth > 1 && len(w.functions) > 0 {
				w.open.function = w.functions[len(w.functions)-1].name
			}
		}
		return false
	default:
		return false
	}
	return true
}

// close takes the variable whose entry ends at an offset.
func (w *scopeWalk) close(end dwarf.Offset) {
	v := w.open
	if w.open = nil; v == nil {
		return
	}
	s := w.symbol(v.Entry, end)
	if s == nil {
		return
	}
	d := declaration{function: v.function}
	e := v.Entry
	for range maxDepth {
		if d.name == "" {
			d.name, _ = e.Val(dwarf.AttrName).(string)
		}
		if at, ok := e.Val(dwarf.AttrType).(dwarf.Offset); ok {
			d.kind = w.types.kind(at, 0)
			break
		}
		at, ok := e.Val(dwarf.AttrAbstractOrigin).(dwarf.Offset)
		if ok && v.function == "" && w.depth > 1 {
			d.function = w.owner(at)
		}
		if !ok {
			at, ok = e.Val(dwarf.AttrSpecification).(dwarf.Offset)
		}
		if !ok {
			break
		}
		if e = w.types.entry(at); e == nil {
			break
		}
	}
	w.out[s] = d
}

// symbol is what a variable's address is of.
func (w *scopeWalk) symbol(e *dwarf.Entry, end dwarf.Offset) *Symbol {
	location, _ := e.Val(dwarf.AttrLocation).([]byte)
	list, from, to := w.inline, uint64(e.Offset), uint64(end)
	if location[0] == opAddrx {
		n, size := binary.Uvarint(location[1:])
		if size <= 0 || n > uint64(w.info.most) {
			return nil
		}
		list, from = w.indexed, uint64(w.base)+8*n
		to = from + 1
	}
	i := sort.Search(len(list), func(i int) bool { return list[i].at >= from })
	if i == len(list) || list[i].at >= to {
		return nil
	}
	return list[i].symbol
}

// owner is the function that holds the entry at an offset before.
func (w *scopeWalk) owner(at dwarf.Offset) string {
	i := sort.Search(len(w.functions), func(i int) bool { return w.functions[i].at > at })
	if i == 0 {
		return ""
	}
	return w.functions[i-1].name
}
