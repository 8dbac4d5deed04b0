package risk

import (
	"slices"

	"github.com/afloat-project/afloat/internal/builder/elfdiff"
)

// Detached says that nothing can lead into the live patch once it is off: a host
// may then unload its module. That is so where it holds replaced functions and
// entries of special sections alone, and no code in it refers to anything in it:
// then no address of it can have been stored, queued or registered. The kernel
// ends a transition only when no task is inside of a replaced function; it does not
// look for tasks in what those call or jump to, so that one new function is enough
// for a no.
func Detached(diffs []*elfdiff.Diff) bool {
	for _, d := range diffs {
		if len(d.New)+len(d.Callbacks)+len(d.States) > 0 {
			return false
		}
		for _, c := range d.Chunks {
			replaced := slices.ContainsFunc(d.Changed, func(f elfdiff.Func) bool { return f.Code == c })
			if c.Entry == nil && (!replaced || refersInside(c)) {
				return false
			}
		}
	}
	return true
}

func refersInside(c *elfdiff.Chunk) bool {
	return slices.ContainsFunc(c.Relocs, func(f elfdiff.SymbolReloc) bool { return f.Target.Chunk != nil })
}
