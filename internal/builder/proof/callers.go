package proof

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/model/kernel"
)

// ErrStored says that the address of a function is kept somewhere, so that not
// all that calls it can be told.
var ErrStored = errors.New("the function's address is taken")

// Callers lists the functions of the shipped vmlinux that call or jump to one of
// its functions, sorted. It looks at every byte, so it may list too many, never
// too few; only calls by code that is gone after boot are left out. Errors wrap
// ErrStored where code or data hold the address, that of boot too: it may have
// registered the function. They wrap ErrImage where the name is not unique.
func (img *Image) Callers(name string, k *kernel.Kallsyms) ([]string, error) {
	callers, err := img.callers(name, k, false)
	for i := range callers {
		callers[i], _, _ = strings.Cut(callers[i], ".cold")
	}
	slices.Sort(callers)
	return slices.Compact(callers), err
}

// InternalCallers is like Callers, but an export does not count as taking the address.
// It lists .cold parts under their own names, and a name once for each caller that has it.
func (img *Image) InternalCallers(name string, k *kernel.Kallsyms) ([]string, error) {
	return img.callers(name, k, true)
}

func (img *Image) callers(name string, k *kernel.Kallsyms, skipExports bool) ([]string, error) {
	at := k.Lookup(name)
	if len(at) != 1 {
		return nil, fmt.Errorf("find callers of %s: expected one symbol with this name, found %d: %w", name, len(at), ErrImage)
	}
	scan := callScan{target: at[0].Addr, callers: map[uint64]bool{}, hooks: hookList(k)}
	for _, seg := range img.segments {
		if seg.data == nil || skipExports && seg.exports {
			continue
		}
		if seg.size > maxSegment {
			return nil, fmt.Errorf("find callers of %s: section too large (%d bytes): %w", name, seg.size, ErrImage)
		}
		data, err := io.ReadAll(io.NewSectionReader(seg.data, 0, int64(seg.size))) // no more than there is
		if err == nil && uint64(len(data)) < seg.size {
			err = io.ErrUnexpectedEOF
		}
		if err != nil {
			return nil, fmt.Errorf("find callers of %s: %w", name, err)
		}
		if !scan.section(seg, data) {
			return nil, fmt.Errorf("find callers of %s: %w", name, ErrStored)
		}
	}
	return scan.names(k), nil
}

// maxSegment bounds one section of a vmlinux, in bytes.
const maxSegment = 256 << 20

// ErrImage says that a shipped object is not as this package expects it.
var ErrImage = errors.New("unexpected content in the shipped binary")

type callScan struct {
	target  uint64
	callers map[uint64]bool // addresses of calls
	// hooks is where ftrace's list of all functions with an entry hook begins and ends.
	hooks [2]uint64
}

func hookList(k *kernel.Kallsyms) (out [2]uint64) {
	for i, name := range []string{"__start_mcount_loc", "__stop_mcount_loc"} {
		if at := k.Lookup(name); len(at) == 1 {
			out[i] = at[0].Addr
		}
	}
	return out
}

// section looks for the target at every place of a section; false if its address is held there.
func (s *callScan) section(seg segment, data []byte) bool {
	for off := 0; off+4 <= len(data); off++ {
		v := binary.LittleEndian.Uint32(data[off:])
		here := seg.addr + uint64(off)
		relative := uint64(int64(int32(v)))
		switch {
		case here >= s.hooks[0] && here < s.hooks[1]:
		case seg.code && here+4+relative == s.target:
			if branchBefore(data, off) {
				if !seg.boot {
					s.callers[here] = true
				}
			} else if leaBefore(data, off) {
				return false
			}
		case seg.code && relative == s.target:
			return false // mov $function, %reg
		case !seg.code && !seg.places && here%4 == 0 && here+relative == s.target:
			return false // an entry of a table of offsets, or a number that is one by chance
		case !seg.code && off+8 <= len(data) && binary.LittleEndian.Uint64(data[off:]) == s.target:
			return false
		}
	}
	return true
}

// branchBefore says that the bytes before a displacement make it one of a call,
// a jump or a conditional jump.
func branchBefore(code []byte, off int) bool {
	return off > 0 && (code[off-1] == 0xe8 || code[off-1] == 0xe9) || off > 1 && code[off-1]&0xf0 == 0x80 && code[off-2] == 0x0f
}

// leaBefore says that the bytes before a displacement make it one of lea
// function(%rip), %reg. A small number beside the function may look like a
// displacement to it, so not every one that fits is.
func leaBefore(code []byte, off int) bool {
	return off > 1 && code[off-2] == 0x8d && code[off-1]&0xc7 == 0x05
}

// names are the functions that hold the calls.
func (s *callScan) names(k *kernel.Kallsyms) []string {
	all := slices.Clone(k.All())
	all = slices.DeleteFunc(all, func(x kernel.Symbol) bool { return !strings.ContainsRune("tTwW", rune(x.Type)) })
	slices.SortStableFunc(all, func(a, b kernel.Symbol) int { return cmp.Compare(a.Addr, b.Addr) })
	var out []string
	seen := map[int]bool{}
	for addr := range s.callers {
		i, _ := slices.BinarySearchFunc(all, addr, func(x kernel.Symbol, addr uint64) int {
			if x.Addr <= addr {
				return -1
			}
			return 1
		})
		if i == 0 {
			out = append(out, fmt.Sprintf("%#x", addr))
			continue
		}
		if !seen[i] {
			seen[i] = true
			out = append(out, all[i-1].Name)
		}
	}
	slices.Sort(out)
	return out
}
