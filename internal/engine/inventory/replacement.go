package inventory

import "github.com/afloat-project/afloat/internal/model/fleet"

// Replacement is how far the making of the machine is that is to take a host's place.
type Replacement struct {
	Nonce  string // of the host's order
	Says   string
	Failed bool // the host stays; Says is why
}

// Replacing notes how far a replacement is, the zero value that there is none.
func (v *Inventory) Replacing(id fleet.HostID, r Replacement) {
	switch {
	case r == Replacement{}:
		delete(v.Replacements, id)
		return
	case v.Replacements == nil:
		v.Replacements = map[fleet.HostID]Replacement{}
	}
	v.Replacements[id] = r
}
