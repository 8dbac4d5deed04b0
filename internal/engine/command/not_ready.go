package command

import (
	"fmt"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/state"
)

// hasOwnStatusItem reports whether status lists a host with this blocker, whatever its policies do.
func hasOwnStatusItem(b *eligible.Blocker) bool {
	return b != nil && (b.Code == reason.HostOffline || b.Code == reason.Quarantined || b.Code == reason.PackageBlocked)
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
