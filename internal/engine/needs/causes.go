package needs

import (
	"cmp"
	"slices"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// Cause is why a host does not get a fix. The zero value means that nothing is known to
// be in the way.
type Cause struct {
	Code reason.Code
	// Detail is one line for people.
	Detail string
	// Rollout is the one in which the update or the host failed, and Policy the one that is suspended or has to prove it.
	Rollout, Policy string
	// Attention is set if an operator has to act, and no other condition of the host says so.
	Attention bool
	// OwnBlock is set if the host has blocked the update by itself. Retried is set if the next run tries it again.
	OwnBlock, Retried bool
}

// Kind groups the codes of causes. Its value is the label that lists show.
type Kind string

// The kinds of cause.
const (
	Held      Kind = "excluded by the host" // by the host's administrator
	Excluded  Kind = "excluded"             // by the host's policies
	Blocked   Kind = "blocked"              // in the whole fleet, or on the hosts of one policy
	Failed    Kind = "failed"               // on this host
	LeftOut   Kind = "left out"             // this host cannot install it
	SetAside  Kind = "skipped for now"      // rollouts go on without this host
	Skipped   Kind = "skipped"              // this host takes no updates
	Suspended Kind = "suspended"            // its policy does not run
	Tolerated Kind = "accepted"             // by an operator
	Overdue   Kind = "overdue"              // no cause is known, but it has waited for too long
)

// KindOf returns the kind of a cause's code. Any other code is one that an agent gave for leaving an update out.
func KindOf(code reason.Code) Kind {
	switch code {
	case reason.PackageHeld:
		return Held
	case reason.PackageExcluded:
		return Excluded
	case reason.PackageBlocked:
		return Blocked
	case reason.PackageUnhealthy, reason.PackageInstallFailed, reason.PackageSuspected:
		return Failed
	case reason.HostSetAside:
		return SetAside
	case reason.ObserveMode, reason.StopFile, reason.ForeignPatch, reason.NoAgent, reason.UnsupportedAction, reason.CheckFailed, reason.Quarantined, reason.AgentTooOld, reason.PolicyChecksOff:
		return Skipped
	case reason.PolicySuspended:
		return Suspended
	case reason.NeedAccepted, reason.HostPaused:
		return Tolerated
	case reason.SecurityUpdateOverdue:
		return Overdue
	}
	return LeftOut
}

// Situation is everything that decides the needs of one host.
type Situation struct {
	Host
	Common
	// List has a nil List if the host's pending updates are unknown.
	List inventory.DatedList
	// Security says for each update of List whether it fixes a vulnerability.
	Security []bool
	// Policies are the package policies that select the host, and Others the stored ones of other kinds.
	Policies, Others []*Policy
	// Acceptances select the host.
	Acceptances []*Acceptance
	// Patches are the bundles for its kernel.
	Patches []*Patch
	// NeedsReboot and NeedsRestart say what installed updates wait for.
	NeedsReboot, NeedsRestart bool
	// Services are those that run on the host. They may be missing if it needs neither a reboot nor a restart.
	Services []restart.Service
	// Listeners is the result of LoadedByListeners.
	Listeners map[string]string
	// Described is unset for an older agent, which names only the stale ones. Drained is that of wire.Services.
	Described, Drained bool
}

// causes returns the cause for each update of the list. New dependencies have none.
func (s *Situation) causes(intents map[string]intent) []Cause {
	out := make([]Cause, len(s.List.Updates))
	leftOut := map[packages.Package]*packages.LeftOut{}
	for i := range s.LeftOut {
		for _, p := range s.LeftOut[i].Packages {
			if s.LeftOut[i].Code != reason.PackageNotNeeded {
				leftOut[p] = &s.LeftOut[i]
			}
		}
	}
	if !s.stillAside(intents) {
		s.Aside = nil
	}
	for i := range s.List.Updates {
		if u := &s.List.Updates[i]; u.Installed != "" {
			out[i] = s.cause(i, intents[sourceOf(u)], leftOut[u.Package])
			out[i].Attention = out[i].Attention && !s.Offline && s.Pause == nil
		}
	}
	return out
}

// cause checks what people have chosen first, then the update, then the host, then the policy.
func (s *Situation) cause(i int, want intent, leftOut *packages.LeftOut) Cause {
	u, security := &s.List.Updates[i], s.Security[i]
	switch {
	case u.Held && leftOut != nil && KindOf(leftOut.Code) == Failed: // the host has blocked it without a server
		return Cause{Code: leftOut.Code, Detail: leftOut.Detail, Attention: security, OwnBlock: true}
	case u.Held:
		return Cause{Code: reason.PackageHeld, Detail: `excluded by the host (apt-mark hold, a pin, a version lock, or an undo that "afloat-agent unblock" ends)`}
	case want.excludedBy != "" && !want.wanted:
		return Cause{Code: reason.PackageExcluded, Detail: "excluded by policy " + want.excludedBy}
	}
	release := u.Release()
	if bad, blocked := s.BlockOf(release, u.Package); blocked {
		return Cause{Code: reason.PackageBlocked, Detail: bad.Why(), Rollout: bad.Rollout, Attention: security, Retried: bad.In(nil).NextTry() == verdict.NextRun && !bad.Ruling.Evidence.LackedReboot}
	}
	if at := slices.IndexFunc(s.Rejected, func(r state.Rejection) bool { return r.Release == release }); at >= 0 {
		r := &s.Rejected[at]
		return Cause{Code: cmp.Or(r.Code, reason.PackageSuspected), Detail: r.Why(), Rollout: r.Rollout, Attention: security,
			Retried: r.In(nil).NextTry() == verdict.NextRun && !r.Evidence.LackedReboot}
	}
	aside := s.Aside != nil && want.wanted
	switch {
	case leftOut != nil && (!aside || leftOut.Code != s.Aside.Code):
		return Cause{Code: leftOut.Code, Detail: leftOut.Detail, Attention: security && leftOut.Code != reason.PackageHeld}
	case s.Unable.Code != "" && (want.scheduled || want.wanted && slices.ContainsFunc(s.Rollouts, func(r *Rollout) bool { return r.has(u.Package) })):
		return s.Unable
	case aside:
		return s.asideCause()
	case s.NoReboots && want.scheduled && want.needsReboot:
		return Cause{Code: reason.PackageKernelUnsafe, Detail: `the update needs a reboot, and reboots are not enabled on the host ("afloat-agent install --reboots")`, Attention: true}
	case want.suspendedIn != "" && !want.scheduled:
		return Cause{Code: reason.PolicySuspended, Detail: "policy " + want.suspendedIn + " is suspended", Policy: want.suspendedIn, Attention: security}
	}
	return s.unpromoted(i, want)
}

func (h *Host) pauseCause() Cause {
	return Cause{Code: reason.HostPaused, Detail: "the host is paused by " + h.Pause.By + ": " + h.Pause.Reason}
}

func (h *Host) asideCause() Cause {
	return Cause{Code: reason.HostSetAside, Detail: cmp.Or(h.Aside.Reason, string(h.Aside.Code)), Rollout: h.Aside.Rollout, Attention: true}
}

// HostCause returns a cause that needs attention even if the host's list has no update for it, given
// whether any update has a cause.
func (s *Situation) HostCause(explained bool) Cause {
	switch {
	case s.Offline, s.Pause != nil:
	case s.Unable.Code == reason.UnsupportedAction && slices.ContainsFunc(s.Policies, (*Policy).Runs):
		return s.Unable // its agent does not refresh the package lists
	case s.Aside != nil && s.SameList && !s.Aside.Retry.IsZero() && !explained:
		return s.asideCause() // its mirror may lack what it was ordered to install
	}
	return Cause{}
}

// stillAside reports whether the host lacks something that it failed to get. If an administrator has
// installed all of that, no rollout tries the host again, so nothing clears the stored fault.
func (s *Situation) stillAside(intents map[string]intent) bool {
	if s.Aside == nil || s.SameList {
		return s.Aside != nil
	}
	for i := range s.List.Updates {
		if u := &s.List.Updates[i]; u.Installed != "" && !u.Held && intents[sourceOf(u)].wanted && !s.List.NeededSince[i].After(s.Aside.Since) {
			return true
		}
	}
	return s.Aside.Retry.After(s.Now)
}

func sourceOf(u *packages.Update) string { return cmp.Or(u.Source, u.Name) }
