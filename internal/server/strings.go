package server

import (
	"unique"

	"github.com/afloat-project/afloat/internal/model/wire"
)

// Strings makes a report share the strings that most hosts have in common and that queries compare.
// With a copy for each host, a pass over a large fleet mostly waits for memory.
func Strings(r *wire.Report) {
	share(&r.Kernel.Release, &r.Kernel.Version, &r.Kernel.BuildID, &r.Updates.Digest, &r.Modules.Digest)
	share(&r.Mode)
	share(&r.Phase)
	for i := range r.Live {
		share(&r.Live[i].Bundle)
	}
}

func share[T ~string](all ...*T) {
	for _, s := range all {
		*s = unique.Make(*s).Value()
	}
}
