package ledger

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/builder/elfdiff"
)

// Linked is what a live patch holds, read from its bytes.
type Linked struct {
	functions map[int][][]byte // code with zeros where relocations write, by size
	names     map[string]bool  // of functions and variables, plain
}

// ReadModule reads the functions and variables of a linked module.
func ReadModule(module []byte) (*Linked, error) {
	f, err := elf.NewFile(bytes.NewReader(module))
	if err != nil {
		return nil, fmt.Errorf("read module: %w", err)
	}
	data, err := blanked(f)
	if err != nil {
		return nil, fmt.Errorf("read module: %w", err)
	}
	symbols, err := f.Symbols()
	if err != nil {
		return nil, fmt.Errorf("read module: %w", err)
	}
	l := &Linked{functions: map[int][][]byte{}, names: map[string]bool{}}
	for _, s := range symbols {
		if int(s.Section) >= len(f.Sections) || s.Section == elf.SHN_UNDEF || s.Name == "" {
			continue
		}
		l.names[plain(s.Name)] = true
		code := data[s.Section]
		if elf.ST_TYPE(s.Info) == elf.STT_FUNC && s.Value+s.Size <= uint64(len(code)) {
			l.functions[int(s.Size)] = append(l.functions[int(s.Size)], code[s.Value:s.Value+s.Size])
		}
	}
	return l, nil
}

// blanked reads the code sections, with zeros where relocations write.
func blanked(f *elf.File) (map[elf.SectionIndex][]byte, error) {
	out := map[elf.SectionIndex][]byte{}
	for i, s := range f.Sections {
		if s.Type == elf.SHT_PROGBITS && s.Flags&elf.SHF_EXECINSTR != 0 {
			data, err := s.Data()
			if err != nil {
				return nil, err
			}
			out[elf.SectionIndex(i)] = bytes.Clone(data)
		}
	}
	for _, s := range f.Sections {
		code := out[elf.SectionIndex(s.Info)]
		if s.Type != elf.SHT_RELA || code == nil {
			continue
		}
		relas, err := s.Data()
		if err != nil {
			return nil, err
		}
		const size = 24 // of an Elf64_Rela: place, type and symbol, addend
		for ; len(relas) >= size; relas = relas[size:] {
			at, width := binary.LittleEndian.Uint64(relas), elfdiff.Width(elf.R_X86_64(binary.LittleEndian.Uint32(relas[8:])))
			if at+width <= uint64(len(code)) {
				clear(code[at : at+width])
			}
		}
	}
	return out, nil
}

// FromDiff says what a live patch would hold of one object.
func FromDiff(d *elfdiff.Diff) *Linked {
	l := &Linked{functions: map[int][][]byte{}, names: map[string]bool{}}
	for _, c := range d.Chunks {
		if c.Name == "" {
			continue
		}
		l.names[plain(c.Name)] = true
		if c.Function {
			code := bytes.Clone(c.Data)
			for _, r := range c.Relocs {
				clear(code[r.Offset : r.Offset+elfdiff.Width(r.Type)])
			}
			l.functions[len(code)] = append(l.functions[len(code)], code)
		}
	}
	return l
}

// holds says that the patched thing is in the live patch: a function by its code,
// which may have another name there.
func (l *Linked) holds(t thing) bool {
	if t.kind != Function {
		return l.names[plain(t.name)]
	}
	return slices.ContainsFunc(l.functions[len(t.code)], func(code []byte) bool { return sameCode(code, t.code) })
}

// sameCode compares two functions, where zeros in either stand for anything that
// a relocation or boot writes.
func sameCode(linked, patched []byte) bool {
	for i := range linked {
		if linked[i] != patched[i] && patched[i] != 0 && linked[i] != 0 {
			return false
		}
	}
	return true
}

// part returns the function that the compiler split a .cold part from, or the name itself.
func whole(name string) string {
	head, _, _ := strings.Cut(name, ".cold")
	return head
}
