package command

import (
	"fmt"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// hasOwnStatusItem reports whether status lists a host with this blocker, whatever its policies do.
func hasOwnStatusItem(t policy.Target, b *eligible.Blocker) bool {
	if b == nil {
		return false
	}
	switch b.Code {
	case reason.HostOffline, reason.Quarantined, reason.PackageBlocked, reason.IdentityShared, reason.KernelOops:
		return true
	case reason.ObserveMode, reason.StopFile, reason.ForeignPatch: // these are listed with the host's needs
		return t.Action == policy.Packages || t.Feed != "" || t.Name == wire.Needed
	case reason.StaleUpdateList, reason.EmptyUpdateList, reason.NoUpdateList, reason.UnsupportedAction, reason.CheckFailed,
		reason.HostSetAside, reason.PackageUnhealthy, reason.PackageInstallFailed, reason.PackageSuspected:
		return t.Action == policy.Packages
	}
	return false
}

// hostsNotReady ends an attempt in which no host that needs the change can take it. A policy that
// keeps serving its other hosts is not stuck: a scheduled run waits for Patience, and is then left to the next.
func (a *attempt) hostsNotReady(work Work) state.Record {
	why := fmt.Sprintf("%s may need the change but cannot take it; first reason: %s", humanize.Count(work.Blocked, "host"), work.Blocker.Reason)
	schedule, last := a.parsed.Schedule, a.stored.Outcome
	servesOthers := work.Listed == work.Blocked && work.Blocked < work.Selected && !schedule.Once()
	hasWaited := last.Kind == state.Blocked && !last.Queued && a.wall.Sub(last.At) >= Patience
	if servesOthers && (schedule.Continuous() || hasWaited || last.Kind == state.Stuck) {
		return a.idle(reason.HostsNotReady, why)
	}
	return a.blocked(reason.HostsNotReady, why)
}

// givesUp reports whether an outcome ends a run that had work to do.
func givesUp(c state.PolicyChange) bool {
	if c.Kind == state.Idle {
		return c.Code == reason.HostsNotReady
	}
	return c.Kind == state.Stuck && !c.Queued
}
