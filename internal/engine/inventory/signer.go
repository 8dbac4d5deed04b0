package inventory

import "github.com/afloat-project/afloat/internal/model/bundle"

// Signed notes the key of a bundle. Call it after Bundle, which resets it.
func (v *Inventory) Signed(d bundle.Digest, by bundle.Signer) {
	e := v.Catalog[d]
	e.Signer = by
	v.Catalog[d] = e
	v.invalidatePlans()
}
