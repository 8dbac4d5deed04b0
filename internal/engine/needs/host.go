package needs

import (
	"cmp"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// listGrace is how long a host may take to get its package lists, after it has joined or started.
const listGrace = 5 * time.Minute

// Host is what keeps one host from taking updates. It shares only memory that never changes.
type Host struct {
	// Joined bounds the age of its needs. It is zero if it is unknown.
	Joined time.Time
	// Offline hosts are reported as such, so their other causes need no attention.
	Offline bool
	// Unable is why it takes no updates at all, if that is so.
	Unable    Cause
	NoReboots bool
	Aside     *state.Aside
	// SameList is set if its pending updates are those with which it was set aside.
	SameList bool
	Rejected []state.Rejection
	LeftOut  []packages.LeftOut
}

// HostOf copies the situation of a host.
func HostOf(s *state.State, v *inventory.Inventory, h *inventory.HostStatus, now time.Time) Host {
	r := &h.Report
	out := Host{Offline: h.QuietFor(explain.OfflineAfter, now), NoReboots: !slices.Contains(r.Abilities, wire.ActionReboot), LeftOut: r.Updates.LeftOut}
	out.Joined = joined(v, h, now)
	if len(s.Standing) > 0 { // only stored policies make it matter
		out.Unable = unable(v, h, now)
	}
	if d := s.Decided(h.ID); d != nil {
		out.Rejected = slices.Clone(d.Rejected)
		if d.Aside != nil {
			out.Aside, out.SameList = new(*d.Aside), d.Aside.List == r.Updates.Digest
		}
		if d.Quarantine != nil {
			out.Unable = Cause{Code: reason.Quarantined, Detail: "the host is quarantined"}
		}
	}
	return out
}

// joined returns when a host joined, on the server's clock. It returns the zero time if that is
// unknown, or if the wall clock has been set back to before it.
func joined(v *inventory.Inventory, h *inventory.HostStatus, now time.Time) time.Time {
	if age := v.Wall(now).Sub(h.Joined); age >= 0 && !h.Joined.IsZero() {
		return now.Add(-age)
	}
	return time.Time{}
}

func unable(v *inventory.Inventory, h *inventory.HostStatus, now time.Time) Cause {
	r := &h.Report
	// The emergency stop puts all agents in observe mode.
	if b := eligible.OwnerBlocks(h); b != nil && (b.Code != reason.ObserveMode || h.Mode != fleet.ModeAct || !v.Braked(now)) {
		return Cause{Code: b.Code, Detail: b.Reason, Attention: b.Code != reason.NoAgent}
	}
	if !slices.Contains(r.Abilities, wire.ActionPackages) {
		return Cause{Code: reason.UnsupportedAction, Detail: r.Cannot(wire.ActionPackages), Attention: true}
	}
	if c := r.SelfCheck.Failure(wire.ActionPackages); c != nil {
		return Cause{Code: reason.CheckFailed, Detail: "the check " + c.Name + " fails: " + state.Clip(c.Detail, state.MaxClaim), Attention: true}
	}
	return Cause{}
}

// Unknown says why a host may need updates that afloat does not see. The zero value means that its list is current.
type Unknown struct {
	Code   reason.Code
	Detail string
	// Reported is set if the agent has found a fault. Otherwise the host may have no package manager.
	Reported bool
	// Lasting is set if the host is online, and has had the time to get its lists.
	Lasting bool
}

// UnknownOf returns why the pending updates of a host are unknown.
func UnknownOf(v *inventory.Inventory, h *inventory.HostStatus, now time.Time) Unknown {
	u := &h.Report.Updates
	out := Unknown{Code: h.ListTrouble(now), Detail: u.Error, Reported: u.Trouble() != ""}
	switch listed := v.Updates.List(u.Digest) != nil; {
	case out.Reported:
		out.Detail = cmp.Or(u.Error, string(out.Code))
	case out.Code == reason.HostOffline:
		out.Detail = "the host has been offline for more than a day"
	case listed:
		return Unknown{}
	case u.Digest != "":
		out.Code, out.Detail = reason.UpdateListPending, "the host has not sent its list yet"
	default:
		out.Code, out.Detail = reason.NoUpdateList, "the host reports no list: its agent is missing, starting or too old, or it has neither apt nor dnf"
	}
	started := state.Later(joined(v, h, now), h.Down)
	if out.Code != reason.StaleUpdateList { // a list is also missing after each start of the agent or the server
		started = state.Later(started, h.Unlisted)
	}
	out.Lasting = now.Sub(started) >= listGrace && !h.QuietFor(explain.OfflineAfter, now) && eligible.Agentless(h) == nil
	return out
}
