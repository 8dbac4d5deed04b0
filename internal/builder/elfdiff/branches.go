package elfdiff

import (
	"cmp"
	"debug/elf"
	"fmt"
	"slices"
)

// ResolvedBranches returns a relocation for each call or jump that leaves a range of code and has none.
// The assembler resolves those between the functions of one section, such as .sched.text, so their
// bytes change when a neighbour grows. With an error, it returns the branches before the unknown instruction.
func (s *Section) ResolvedBranches(from, size uint64) ([]Reloc, error) {
	if !s.Code() || s.Data == nil || size == s.Size {
		return nil, nil
	}
	var out []Reloc
	start, end := &Symbol{Name: s.Name, Type: elf.STT_SECTION, Section: s}, from+size
	for at := from; at < end; {
		insn, err := decode(s.Data[at:end])
		if err != nil {
			return out, fmt.Errorf("%w at %#x", err, at-from)
		}
		field := at + uint64(insn.imm)
		at += uint64(insn.size)
		if !insn.branch() || s.relocated(field) {
			continue
		}
		to := int64(at) + displacement(s.Data[field:], insn.immSize)
		if to >= int64(from) && to < int64(end) {
			continue
		}
		r := Reloc{Offset: field, Type: elf.R_X86_64_PLT32, Symbol: start, Addend: to - int64(insn.immSize)}
		if insn.immSize == 1 {
			r.Type = elf.R_X86_64_PC8
		}
		out = append(out, r)
	}
	return out, nil
}

func (s *Section) relocated(field uint64) bool {
	_, found := slices.BinarySearchFunc(s.Relocs, field, func(r Reloc, off uint64) int { return cmp.Compare(r.Offset, off) })
	return found
}
