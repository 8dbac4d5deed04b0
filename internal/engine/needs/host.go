package needs

import (
	"cmp"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/history"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/peers"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// listGrace is how long a host may take to get its package lists, after it has joined or started.
const listGrace = 5 * time.Minute

// Host is what one host lacks, and what keeps it from taking fixes. It shares only memory that never changes.
type Host struct {
	history.Lacking
	Unknown Unknown
	Kernel  kernel.ID
	// Rollouts and Offers are the rollouts that may still change it: Offers those of live patches and automatic shields.
	Rollouts []*Rollout
	Offers   []Offer
	// Acting is the rollout that is changing it now.
	Acting string
	// Joined bounds the age of its needs. It is zero if it is unknown.
	Joined time.Time
	// Offline hosts are reported as such, so their other causes need no attention.
	Offline bool
	// Unwilling is why it takes no change at all, and Unable why it takes no updates, if that is so.
	Unwilling, Unable Cause
	// Pause is nil unless an operator has paused it.
	Pause *fleet.Pause
	// Keyless is set if it trusts no publisher.
	Keyless   bool
	NoReboots bool
	Aside     *state.Aside
	// SameList is set if its pending updates are those with which it was set aside.
	SameList bool
	Rejected []state.Rejection
	Dropped  []state.Rejection
	LeftOut  []packages.LeftOut

	// Installed is nil for an older agent, and while AwaitsInstalled is set.
	Installed       *packages.Installed
	AwaitsInstalled bool
	// ListsBehind is set if its package lists are older than the advisory data, and its agent will refresh them.
	ListsBehind bool
	// Release is its distribution and version, and SupportEnd the wall time at which that gets no more fixes.
	Release    string
	SupportEnd time.Time
	// Updaters are the other services that install updates on it.
	Updaters []string
	// PartialFix is the name of its live patch if out-of-tree modules still use unpatched functions.
	PartialFix string
	// OwnPatch is its live patch, unless a feed's policy applied that.
	OwnPatch bundle.Digest
	Orphans  []OrphanedShield
	// Faulty is the result of explain.Faulty. The caller of HostOf sets it.
	Faulty bool

	PolicyChecks wire.CheckSupport
	FailedChecks state.CheckFailures
	// IgnoresRestarts is set if its agent is too old for the restart rules of policies.
	IgnoresRestarts bool
	// Scopes are those of the local blocks that bind it.
	Scopes state.ScopeSet
	Peers  peers.Group
	// FailsQuorum is set if it is in a stored quorum, and fails its health checks between changes.
	FailsQuorum bool
	// Trouble is zero unless it has a lasting symptom after its updates.
	Trouble Concern
	// Hints are the requests, logins and jobs that have only failed since its updates.
	Hints []Concern
}

// Alike reports whether two hosts differ in nothing but Lacking and Joined.
func (h *Host) Alike(o *Host) bool {
	return h.Unknown == o.Unknown && h.Kernel == o.Kernel && h.Acting == o.Acting && h.Offline == o.Offline && h.PartialFix == o.PartialFix && h.OwnPatch == o.OwnPatch &&
		h.Pause == o.Pause && h.FailsQuorum == o.FailsQuorum && h.Unwilling == o.Unwilling && h.Unable == o.Unable && h.Keyless == o.Keyless && h.NoReboots == o.NoReboots &&
		h.Aside == o.Aside && h.SameList == o.SameList && h.PolicyChecks == o.PolicyChecks && h.Scopes == o.Scopes && h.Peers == o.Peers && h.Trouble == o.Trouble && h.IgnoresRestarts == o.IgnoresRestarts &&
		h.Installed == o.Installed && h.AwaitsInstalled == o.AwaitsInstalled && h.ListsBehind == o.ListsBehind && h.Release == o.Release && h.SupportEnd.Equal(o.SupportEnd) && slices.Equal(h.Updaters, o.Updaters) &&
		slices.Equal(h.Rollouts, o.Rollouts) && slices.Equal(h.Offers, o.Offers) && slices.Equal(h.Rejected, o.Rejected) &&
		h.Faulty == o.Faulty && slices.Equal(h.Hints, o.Hints) && slices.Equal(h.Orphans, o.Orphans) && slices.Equal(h.Dropped, o.Dropped) && slices.Equal(h.FailedChecks, o.FailedChecks) &&
		slices.EqualFunc(h.LeftOut, o.LeftOut, func(a, b packages.LeftOut) bool {
			return a.Code == b.Code && a.Detail == b.Detail && slices.Equal(a.Packages, b.Packages)
		})
}

// HostOf copies the situation of a host. Call it in the event loop.
func (f *Fleet) HostOf(s *state.State, v *inventory.Inventory, h *inventory.HostStatus, lacks history.Lacking) Host {
	r := &h.Report
	out := Host{Lacking: lacks, Unknown: UnknownOf(v, h, f.Now), Kernel: r.Kernel, Joined: joined(v, h, f.Now), Offline: h.Offline(f.Now), Pause: h.Pause,
		NoReboots: !slices.Contains(r.Abilities, wire.ActionReboot), LeftOut: r.Updates.LeftOut, PolicyChecks: r.PolicyChecks, Scopes: f.Blocks.Local.ScopesOf(h.Labels)}
	if f.spares { // otherwise hosts of all groups share their evaluation
		out.Peers = h.Peers
	}
	for _, l := range r.Live {
		if l.Partial != "" {
			out.PartialFix = cmp.Or(v.Catalog[l.Bundle].Manifest.Name, l.Name)
		}
	}
	out.Orphans, out.Hints = orphanedShields(s, f.CVEs, r), hintConcerns(s, r.Hints)
	if runs := inventory.Enabled(r.Live); runs != "" && len(v.Feeds) > 0 && len(lacks.Waits) > 0 {
		if d := s.Decided(h.ID); d == nil || !eligible.FromFeed(s, d, runs) {
			out.OwnPatch = runs
		}
	}
	out.FailsQuorum = !h.SaysOut() && h.Failure(s.Limits(), f.Now) == inventory.ChecksFail
	out.IgnoresRestarts = eligible.IgnoresRestartRules(r)
	out.Installed, out.AwaitsInstalled = v.Updates.Installed(r.Updates.InstalledDigest), v.Updates.AwaitsInstalled(&r.Updates)
	out.ListsBehind = out.Installed != nil && r.Updates.Refreshes && f.Advisories.NewerThan(out.Installed.Platform, time.Unix(r.Updates.ListsAt, 0))
	out.SupportEnd, out.Updaters = v.SupportEnd(h), r.Updates.Updaters
	if !out.SupportEnd.IsZero() || out.Installed != nil {
		out.Release = r.Facts.OS + " " + r.Facts.Release
	}
	if f.addRollouts(&out, s, v, h); len(s.Standing)+len(out.Rollouts) > 0 { // otherwise it does not matter
		out.Keyless = r.PublisherKeys.None()
		out.Unwilling = unwilling(v, h, f.Now)
		out.Unable = cmp.Or(out.Unwilling, unable(r))
	}
	if d := s.Decided(h.ID); d != nil {
		out.Rejected, out.Dropped = slices.Clone(d.Rejected), d.Dropped
		out.FailedChecks, out.Trouble = d.FailedChecks, cmp.Or(troubleOf(s, d), unclaimedTrouble(d, r.Troubles))
		if d.Aside != nil {
			out.Aside, out.SameList = new(*d.Aside), d.Aside.List == r.Updates.Digest
		}
		if d.Quarantine != nil {
			out.Unwilling = Cause{Code: reason.Quarantined, Detail: "the host is quarantined"}
			out.Unable = out.Unwilling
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

func unwilling(v *inventory.Inventory, h *inventory.HostStatus, now time.Time) Cause {
	// The emergency stop puts all agents in observe mode.
	if b := eligible.OwnerBlocks(h); b != nil && (b.Code != reason.ObserveMode || h.Mode != fleet.ModeAct || !v.Braked(now)) {
		return Cause{Code: b.Code, Detail: b.Reason, Attention: b.Code != reason.NoAgent}
	}
	return Cause{}
}

func unable(r *wire.Report) Cause {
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
	out := Unknown{Code: v.ListTrouble(h, now), Reported: u.Trouble() != ""}
	switch {
	case out.Code == "":
		return out
	case out.Reported:
		out.Detail = cmp.Or(u.Error, string(out.Code))
	case out.Code == reason.HostOffline:
		out.Detail = "the host is offline"
	case out.Code == reason.UpdateListPending:
		out.Detail = "the host has not sent its list yet"
	case out.Code == reason.EndOfLife:
		out.Detail = endText(h.Report.Facts.OS+" "+h.Report.Facts.Release, v.SupportEnd(h), v.Wall(now))
	case u.Digest != "" && v.Updates.Installed(u.InstalledDigest) != nil:
		out.Detail, out.Reported = v.Updates.Installed(u.InstalledDigest).Detail, true
	default:
		out.Detail = "the host reports no list: its agent is missing, starting or too old, or it has neither apt nor dnf"
	}
	started := state.Later(joined(v, h, now), h.Down)
	if out.Code != reason.StaleUpdateList { // a list is also missing after each start of the agent or the server
		started = state.Later(started, h.Unlisted)
	}
	out.Lasting = now.Sub(started) >= listGrace && h.Report.Boot != "" && !h.Offline(now) && eligible.Agentless(h) == nil
	return out
}
