package inventory

import "github.com/afloat-project/afloat/internal/engine/gate"

// SetResources notes the latest comparison of a rollout's resource use.
func (v *Inventory) SetResources(rollout string, r gate.Resources) {
	if v.Resources == nil {
		v.Resources = map[string]gate.Resources{}
	}
	v.Resources[rollout] = r
}
