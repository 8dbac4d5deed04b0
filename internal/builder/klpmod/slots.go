package klpmod

import (
	"cmp"
	"crypto/sha256"
	"debug/elf"
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/afloat-project/afloat/internal/builder/elfdiff"
)

// Each changed function pointer of a table gets three callbacks and a klp_state.
//
// The pointer is set in post_patch and restored in pre_unpatch, so only patched tasks enter the new function,
// and a cancelled transition needs no repair. A task may still be in that function after a revert,
// so such a live patch is never marked as detached.
//
// The kernel skips the callbacks of a replaced live patch. The state makes it refuse a successor that
// would not restore the pointer, and its data lets a successor recognize the predecessor's pointer.

const (
	previousState = "klp_get_prev_state"
	// The ID of a slot's state is this prefix and a hash. It stays below 2^53, so that JSON readers keep it exact.
	slotStatePrefix = 0xaf5
	slotHashBits    = 40
	stale           = 0x8c // the low byte of -ESTALE
)

// Later builds recognize the callbacks in a manifest by these prefixes.
const (
	slotSetter   = "afloat_set_"     // TABLE.MEMBER.FUNCTION
	slotRestorer = "afloat_restore_" // TABLE.MEMBER
)

// SetsSlotTo reports whether a callback was generated to store a function in a slot.
func SetsSlotTo(callback, function string) bool {
	return strings.HasPrefix(callback, slotSetter) && strings.HasSuffix(callback, "."+function)
}

// RestoresSlot reports whether a callback was generated to restore a slot.
func RestoresSlot(callback string) bool { return strings.HasPrefix(callback, slotRestorer) }

// IsSlotState reports whether a state belongs to a slot, not to the patch's author.
func IsSlotState(id uint64) bool { return id>>slotHashBits == slotStatePrefix }

// slotState returns an ID that is the same in every live patch for a kernel.
func slotState(object, source string, s *elfdiff.Slot) uint64 {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %s %s %d", object, source, s.Table, s.Offset))
	return slotStatePrefix<<slotHashBits | binary.BigEndian.Uint64(sum[:])>>(64-slotHashBits)
}

// slotCallbacks generates one set of callbacks for each slot of a target.
func (l *linker) slotCallbacks(t *Target, exit *elfdiff.Chunk) []elfdiff.Callbacks {
	var sets []elfdiff.Callbacks
	_, hasData := l.spec.Kernel.Sizes.KlpState.Offsets["data"]
	for _, p := range t.Parts {
		for _, s := range p.Diff.Slots {
			if !hasData || l.spec.Kernel.Symvers[previousState].Owner != vmlinux {
				l.refuse(s.Refusal("this kernel has no livepatch states, so a later live patch could not take the pointer over"))
				continue
			}
			id := slotState(t.Object, p.Source, s)
			l.addState(State{id, 1, s.Source})
			l.stateData[id] = s.Record
			var set elfdiff.Callbacks
			for kind, c := range []*elfdiff.Chunk{elfdiff.PrePatch: l.checkSlot(s, id), elfdiff.PostPatch: setSlot(s), elfdiff.PreUnpatch: restoreSlot(s)} {
				emit(c, []byte{0xe9, 0, 0, 0, 0, 0xcc}, to(1, exit, len(endbr64)))
				set.Functions[kind] = elfdiff.Callback{Name: c.Name, Code: l.add(c)}
				l.stats.Callbacks = append(l.stats.Callbacks, Callback{t.Object, elfdiff.CallbackKind(kind), c.Name, p.Source})
			}
			sets = append(sets, set)
		}
	}
	return sets
}

// checkSlot fails the load unless the slot has its original value or that of the live patch being replaced.
// Like the other two, it leaves the return to its caller.
func (l *linker) checkSlot(s *elfdiff.Slot, id uint64) *elfdiff.Chunk {
	c := generated("afloat_check_" + s.String())
	jumpIfEqual := func(compare ...byte) (field int) {
		emit(c, append(compare, 0x0f, 0x84, 0, 0, 0, 0))
		return len(c.Data) - 4
	}
	data := uint32(l.spec.Kernel.Sizes.KlpState.Offsets["data"])
	loadRecord(c, rdx, s, elfdiff.SlotAddress)
	loadRecord(c, rax, s, elfdiff.SlotOld)
	original := jumpIfEqual(0x48, 0x3b, 0x02) // cmp (%rdx), %rax

	emit(c, binary.LittleEndian.AppendUint64([]byte{0x48, 0xbf}, id)) // movabs $id, %rdi
	emit(c, []byte{0xe8, 0, 0, 0, 0}, exported(1, elf.R_X86_64_PLT32, previousState))
	noState := jumpIfEqual(0x48, 0x85, 0xc0)                                  // test %rax, %rax
	emit(c, binary.LittleEndian.AppendUint32([]byte{0x48, 0x8b, 0x80}, data)) // mov data(%rax), %rax
	noRecord := jumpIfEqual(0x48, 0x85, 0xc0)                                 // test %rax, %rax
	emit(c, []byte{0x48, 0x8b, 0x40, elfdiff.SlotNew})                        // mov SlotNew(%rax), %rax
	loadRecord(c, rdx, s, elfdiff.SlotAddress)
	inherited := jumpIfEqual(0x48, 0x3b, 0x02) // cmp (%rdx), %rax

	land(c, noState)
	land(c, noRecord)
	emit(c, []byte{0xb8, stale, 0xff, 0xff, 0xff, 0xeb, 2}) // mov $-ESTALE, %eax; jmp over the next instruction
	land(c, original)
	land(c, inherited)
	emit(c, []byte{0x31, 0xc0}) // xor %eax, %eax
	return c
}

func setSlot(s *elfdiff.Slot) *elfdiff.Chunk {
	c := generated(slotSetter + s.String() + "." + cmp.Or(s.New, "NULL"))
	loadRecord(c, rdx, s, elfdiff.SlotAddress)
	loadRecord(c, rax, s, elfdiff.SlotNew)
	emit(c, []byte{0x48, 0x87, 0x02}) // xchg %rax, (%rdx)
	return c
}

// restoreSlot leaves a value that other code has stored since.
func restoreSlot(s *elfdiff.Slot) *elfdiff.Chunk {
	c := generated(slotRestorer + s.String())
	loadRecord(c, rdx, s, elfdiff.SlotAddress)
	loadRecord(c, rax, s, elfdiff.SlotNew)
	loadRecord(c, rcx, s, elfdiff.SlotOld)
	emit(c, []byte{0xf0, 0x48, 0x0f, 0xb1, 0x0a}) // lock cmpxchg %rcx, (%rdx)
	return c
}

// register is the number of a register in an instruction.
type register byte

const (
	rax register = iota
	rcx
	rdx
)

// loadRecord emits "mov record+field(%rip), REGISTER".
func loadRecord(c *elfdiff.Chunk, r register, s *elfdiff.Slot, field int64) {
	emit(c, []byte{0x48, 0x8b, byte(r)<<3 | 5, 0, 0, 0, 0},
		elfdiff.SymbolReloc{Offset: 3, Type: elf.R_X86_64_PC32, Target: elfdiff.Target{Chunk: s.Record}, Addend: field - 4})
}
