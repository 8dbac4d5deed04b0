package converge

import (
	"github.com/afloat-project/afloat/internal/model/wire"
)

// ShortestWay returns the shortest way that is safe for a Perform that reboots into release, and
// what rules out a shorter one. Once anything has failed, only the firmware is trusted.
func (a Action) ShortestWay(pending wire.Pending, release, running string) (way wire.BootWay, because string) {
	u := a.Update
	if a.Back || a.Again || u.hasHadSetback() {
		return wire.BootFirmware, "a revert or an earlier failure"
	}
	namesKernel := u == nil && a.Object != ""
	if release != running || namesKernel {
		pending.Kernel = release
	}
	var updated []string
	if u != nil {
		if !u.Plan.isFor(u.Nonce) {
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

// hasHadSetback reports whether the update has failed, is being undone or was interrupted by a boot. u may be nil.
func (u *UpdateTask) hasHadSetback() bool {
	if u == nil {
		return false
	}
	return u.Retrying() || u.Reset || u.Cuts > 0
}

// repeatsBoot reboots once more, through the firmware, if the host is unhealthy or has fallen back after
// a short way. Only that tells a bad change from a host that cannot take the way. Like the way back,
// it asks for no permit and no veto, because the host may have lost its network.
func (t *turn) repeatsBoot() bool {
	last, u := t.j.OrderedAction, t.j.Update
	if last == nil || last.Nonce != t.o.ShortBoot {
		return false
	}
	release := last.Run
	if u.Active() {
		release = u.Release
	}
	cause := t.o.Probes.Failed
	if release != t.o.Kernel.Release {
		cause = "kernel " + release + " did not come up"
	}
	if release == "" || cause == "" {
		return false
	}
	why := "repeating the reboot through the firmware: " + cause
	if u.Active() {
		next := u.to(StepBooting)
		next.Reset = true
		return !u.Reset && !u.Retrying() && t.advance(next, why)
	}
	r := t.record(RecordUnmet)
	r.Order, r.Nonce, r.Reason, r.Again = t.order, last.Nonce, cause, true
	return last.Action.Boots() && !last.Again && t.note(r, why)
}
