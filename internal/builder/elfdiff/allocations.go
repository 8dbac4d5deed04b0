package elfdiff

import (
	"encoding/binary"
	"slices"
	"strings"
)

// Resize is a function that allocates more or less than it did.
type Resize struct {
	Function string
	Was, Is  uint64 // bytes
	// Alone: nothing else changed in the function.
	Alone bool
}

// Registers by their number in an instruction.
const (
	rdx = 2
	rdi = 7
)

// sizeIn is the register in which an allocator takes a size; -1 for other functions.
func sizeIn(function string) int {
	name, _ := strings.CutSuffix(function, "_noprof")
	switch name {
	case "kmalloc_trace", "kmem_cache_alloc_trace", "kmem_cache_alloc_node_trace", "kmalloc_node_trace", "__kmalloc_cache", "__kmalloc_cache_node":
		return rdx
	case "__kmalloc", "__kmalloc_node", "kmalloc_order_trace", "kmalloc_large", "kmalloc_large_node", "__kmalloc_large", "__kmalloc_large_node",
		"kvmalloc_node", "__kvmalloc_node", "vmalloc", "vzalloc", "__alloc_percpu", "__alloc_percpu_gfp", "pcpu_alloc":
		return rdi
	}
	return -1
}

// allocations lists the constant sizes that a function allocates, sorted.
func (n *node) allocations() []uint64 {
	var out []uint64
	for _, part := range n.unit() {
		set := map[int]uint64{} // what registers were set to since the last call
		for at := 0; at < len(part.data); {
			insn, err := decode(part.data[at:])
			if err != nil {
				break
			}
			const movImmediate, call = 0xb8, 0xe8
			field := at + insn.imm
			switch {
			case insn.space != oneByte || insn.immSize != 4:
			case insn.opcode&^7 == movImmediate && (insn.imm < 2 || part.data[field-2]&0xf1 != 0x41): // none of the upper registers
				set[int(insn.opcode&7)] = uint64(binary.LittleEndian.Uint32(part.data[field:]))
			case insn.opcode == call:
				if size := set[sizeIn(part.callee(uint64(field)))]; size > 0 {
					out = append(out, size)
				}
				clear(set)
			}
			at += insn.size
		}
	}
	slices.Sort(out)
	return out
}

// callee is the name of what the call with a displacement at an offset leads to.
func (n *node) callee(field uint64) string {
	i := slices.IndexFunc(n.refs, func(r ref) bool { return r.off == field })
	if i < 0 || n.refs[i].symbol == nil {
		return ""
	}
	return n.refs[i].symbol.Name
}

// findResized lists the changed functions that allocate another length than their originals: what
// those have allocated is as long as it was.
func (c *comparison) findResized() {
	for _, n := range c.patched.nodes {
		if !n.subject() || n.status != changed {
			continue
		}
		was, is := apart(n.pair.allocations(), n.allocations())
		for i := range was {
			if len(was) == len(is) {
				c.diff.Resized = append(c.diff.Resized, Resize{n.pair.name, was[i], is[i], onlyNumbers(n, len(is))})
			}
		}
	}
}

// onlyNumbers says that a function differs from its original in no more than so many numbers.
func onlyNumbers(n *node, most int) bool {
	const width = 4
	differ := 0
	for i, part := range n.unit() {
		if len(n.parts) != len(n.pair.parts) || len(part.data) != len(n.pair.unit()[i].data) {
			return false
		}
		for at := 0; at < len(part.data); at++ {
			if part.data[at] != n.pair.unit()[i].data[at] {
				differ++
				at += width - 1
			}
		}
	}
	return differ <= most
}

// apart leaves out what two sorted lists have in common.
func apart(a, b []uint64) (onlyA, onlyB []uint64) {
	for len(a) > 0 && len(b) > 0 {
		switch {
		case a[0] == b[0]:
			a, b = a[1:], b[1:]
		case a[0] < b[0]:
			onlyA, a = append(onlyA, a[0]), a[1:]
		default:
			onlyB, b = append(onlyB, b[0]), b[1:]
		}
	}
	return append(onlyA, a...), append(onlyB, b...)
}
