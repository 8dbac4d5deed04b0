package wire

import "github.com/afloat-project/afloat/internal/model/packages"

// Fallback is what a host needs to know to update itself once its server is gone. It needs no
// signature, because it can only keep an update away, or move it within the host's own window.
type Fallback struct {
	// Blocked are the updates that the server would not order for the host, at most MaxFallbackBlocks.
	Blocked []packages.Release `json:"blocked,omitempty" since:"2"`
	// Turn is the host's place among the server's hosts by name, from 1, or 0 if it has none yet.
	Turn uint32 `json:"turn,omitempty" since:"2"`
}

// MaxFallbackBlocks leaves the orders room for a package set.
const MaxFallbackBlocks = 256
