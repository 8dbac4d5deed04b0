package wire

import "github.com/afloat-project/afloat/internal/model/packages"

// Fallback is what a host needs to know to update itself once its server is gone. It needs no
// signature, because it can only keep an update away.
type Fallback struct {
	// Blocked are the updates that the server would not order for the host, at most MaxFallbackBlocks.
	Blocked []packages.Release `json:"blocked,omitempty" since:"2"`
}

// MaxFallbackBlocks leaves the orders room for a package set.
const MaxFallbackBlocks = 256
