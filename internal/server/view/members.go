package view

import (
	"cmp"
	"iter"
	"strings"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/tally"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Members yields the hosts of a rollout with their labels.
type Members = iter.Seq2[api.RolloutHost, fleet.Labels]

// MemberCopy is a rollout's hosts as its page shows them, copied out of the event loop in parts.
type MemberCopy [][]member

type member struct {
	api.RolloutHost
	labels fleet.Labels
}

// Add copies the hosts of a subset in the roster's part.
func (c *MemberCopy) Add(x Roster, faults []explain.Event, only Subset) {
	part, wanted := make([]member, 0, x.Part.Len()), x.in(only)
	for m, labels := range x.Shown(faults) {
		if wanted(m) {
			part = append(part, member{m, labels})
		}
	}
	*c = append(*c, part)
}

// All is the copy as Members.
func (c MemberCopy) All(yield func(api.RolloutHost, fleet.Labels) bool) {
	for _, part := range c {
		for i := range part {
			if !yield(part[i].RolloutHost, part[i].labels) {
				return
			}
		}
	}
}

type amendment func(api.RolloutHost) api.RolloutHost

func (f amendment) to(members Members) Members {
	return func(yield func(api.RolloutHost, fleet.Labels) bool) {
		for m, labels := range members {
			if !yield(f(m), labels) {
				return
			}
		}
	}
}

// hostFault is the code that the page gives a host which crashed or went down, and the name of their filter.
const hostFault = "fault"

// MarkedPhase returns the phase that decides a host's colour and its place in the table.
func MarkedPhase(m api.RolloutHost) api.HostPhase {
	if m.Code == hostFault {
		return api.HostFailed
	}
	return m.Phase
}

// withFaults marks the hosts that crashed or went down, unless a resume accepted that. Their
// phase does not tell, because a host that comes back with the change continues its soak.
func withFaults(members Members, faults []explain.Event) Members {
	labels := map[string]string{}
	for _, e := range faults {
		if !e.Passed {
			labels[string(e.Host)] = faultLabel(e)
		}
	}
	return amendment(func(m api.RolloutHost) api.RolloutHost {
		if label := labels[m.ID]; label != "" {
			if m.Phase != api.HostFailed {
				m.Reason = "current phase: " + cmp.Or(m.PhaseLabel, string(m.Phase))
			}
			m.Code, m.PhaseLabel = hostFault, label
		}
		return m
	}).to(members)
}

// hostSkipped is the phase that the page gives a host which the rollout will not change.
const hostSkipped api.HostPhase = "skipped"

// Shown returns the hosts as the page shows them. A host is waiting only if its turn can still come.
func (x Roster) Shown(faults []explain.Event) Members {
	r, resolve := x.Rollout, func(m api.RolloutHost) api.RolloutHost {
		m.Phase = hostSkipped
		return m
	}
	if !r.Phase.Ending() {
		resolve = x.resolveWaiting()
	}
	return withFaults(amendment(func(m api.RolloutHost) api.RolloutHost {
		switch m.Phase {
		case api.HostWaiting:
			if m = resolve(m); m.Code != string(reason.AlreadyApplied) {
				m = x.withRejection(m)
			}
		case api.HostSoaking, api.HostDone:
			m.Reason = cmp.Or(m.Reason, RebootText(m))
			if b := x.leftOut(fleet.HostID(m.ID)); b != nil && tally.Failure(b.Code) {
				m.Phase, m.Reason = api.HostFailed, b.Reason
			}
			m = x.withRejection(m)
		case api.HostReverted:
			m.Reason = "" // the agent's last message, which is about the state that the host returned to
		}
		return m
	}).to(x.All()), faults)
}

// withRejection shows a host as failed if one of the rollout's updates has failed on it.
func (x Roster) withRejection(m api.RolloutHost) api.RolloutHost {
	switch no := tally.RejectedIn(x.Rollout, x.State.Decided(fleet.HostID(m.ID))); {
	case no == nil:
	case no.Own:
		m.Phase, m.Reason = api.HostFailed, no.Reason
	default:
		m.Phase, m.Reason = api.HostFailed, strings.TrimSuffix(string(no.Release)+" failed: "+no.Reason, ": ")
		if place := x.State.Decided(fleet.HostID(m.ID)).In(x.Rollout.ID); place.Rollout != "" {
			m.Wave = x.Rollout.Waves[place.Wave].Name
		}
	}
	return m
}

// leftOut returns which updates of an open rollout a host has left out, or nil.
func (x Roster) leftOut(id fleet.HostID) *eligible.Blocker {
	if h := x.State.Decided(id); len(x.Rollout.Sets) == 0 || x.Rollout.Phase.Ending() || h == nil || len(h.Rejected) == 0 {
		return nil
	}
	return x.View.Read(x.State, x.Now).Planner(x.Rollout).LeftOut(x.View.Host(id))
}

// resolveWaiting tells the hosts that wait for an open rollout from those that it no longer waits for.
func (x Roster) resolveWaiting() amendment {
	r, complete := x.Rollout, x.Rollout.Phase == rollout.PhaseComplete
	planner, position := x.View.Read(x.State, x.Now).Planner(r), tally.Positions(x.State, r)
	return func(m api.RolloutHost) api.RolloutHost {
		id := fleet.HostID(m.ID)
		if complete { // a later rollout may have taken the host since
			if was, admitted := position(id); admitted && was.Phase == rollout.Done {
				m.Phase, m.Wave = api.HostDone, r.Waves[was.Wave].Name
				return m
			}
		}
		switch i, placed := x.View.Place(id); {
		case !placed:
		case planner.State(i) == plan.AlreadyDone:
			m.Phase, m.Reason = hostSkipped, "needs no change"
		case complete && planner.Blocks[i] != nil:
			m.Phase, m.Reason = hostSkipped, planner.Blocks[i].Reason
		}
		return m
	}
}
