package converge

import (
	"github.com/afloat-project/afloat/internal/model/wire"
)

// ShortestWay returns the shortest way that is safe for a Perform that reboots into release, and
// what rules out a shorter one. Once anything has failed, only the firmware is trusted.
func (a Action) ShortestWay(pending wire.Pending, release, running string) (way wire.BootWay, because string) {
	u := a.Update
	if a.Back || u != nil && (u.Retrying() || u.Reset || u.Cuts > 0) {
		return wire.BootFirmware, "a revert or an earlier failure"
	}
	if release != running || u == nil && a.Object != "" {
		pending.Kernel = release
	}
	var updated []string
	if u != nil {
		if u.Plan == nil || u.Plan.Nonce != u.Nonce {
			return wire.BootFirmware, "an update whose packages are unknown"
		}
		for _, unit := range u.Plan.Units {
			for _, p := range unit.Packages {
				updated = append(updated, p.Name)
			}
		}
	}
	return wire.ShortestWay(pending, updated)
}
