package rollout

import "github.com/afloat-project/afloat/internal/engine/policy"

// Label returns the phase as people read it during an action, which is named as in a policy or an
// order. Records and JSON call the main step of every action "rebooting".
func (p HostPhase) Label(action string) string {
	if p != Rebooting {
		return string(p)
	}
	switch policy.Action(action) {
	case policy.Restart:
		return "restarting"
	case policy.Module:
		return "swapping"
	case policy.Replace:
		return "replacing"
	case policy.Shield:
		return string(Applying)
	}
	return string(p)
}
