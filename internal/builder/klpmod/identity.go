package klpmod

import (
	"encoding/binary"

	"github.com/afloat-project/afloat/internal/builder/elfdiff"
)

// taintOutOfTree is the flag of a module that was not built with the kernel (TAINT_OOT_MODULE).
const taintOutOfTree = 1 << 12

// identity returns a pre_patch function that refuses a module which only has a
// target's name: one of another vendor must not get the code of the kernel's own.
// The kernel calls it also when a module comes later, and does not load that then.
//
//	endbr64
//	mov   obj->mod, %rax
//	testl $taintOutOfTree, mod->taints
//	mov   $-ENOEXEC, %eax
//	jne   end
//	xor   %eax, %eax
//	end:
//	jmp   cleanup_module+4
func (l *linker) identity(t *Target, exit *elfdiff.Chunk) elfdiff.Callbacks {
	var set elfdiff.Callbacks
	if _, ok := l.spec.Kernel.Sizes.KlpCallbacks.Offsets[elfdiff.PrePatch.String()]; !ok {
		return set
	}
	c := generated("klp_identity_" + t.Object)
	emit(c, l.loadModule())
	emit(c, binary.LittleEndian.AppendUint32(l.atModule([]byte{0xf7, 0x80}, "taints"), taintOutOfTree))
	emit(c, []byte{0xb8, noExec, 0xff, 0xff, 0xff, 0x75, 2, 0x31, 0xc0})
	emit(c, []byte{0xe9, 0, 0, 0, 0, 0xcc}, to(1, exit, len(endbr64)))
	set.Functions[elfdiff.PrePatch] = elfdiff.Callback{Name: c.Name, Code: l.add(c)}
	return set
}

// loadModule is mov obj->mod, %rax for a callback's argument.
func (l *linker) loadModule() []byte {
	return binary.LittleEndian.AppendUint32([]byte{0x48, 0x8b, 0x87}, uint32(l.spec.Kernel.Sizes.KlpObject.Offsets["mod"]))
}

// atModule ends an opcode with the place of a member of the module at %rax.
func (l *linker) atModule(opcode []byte, member string) []byte {
	return binary.LittleEndian.AppendUint32(opcode, uint32(l.spec.Kernel.Sizes.Module.Offsets[member]))
}
