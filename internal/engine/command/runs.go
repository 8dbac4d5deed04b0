package command

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// A run that cannot finish must not keep later fixes from the hosts. When the next run is due, it ends
// the old one if nothing is lost by that. Otherwise it goes on beside it, without its versions.

// stoppedRuns returns the policy's held and paused runs that have waves left, oldest first.
func (a *attempt) stoppedRuns() []*rollout.Rollout {
	return slices.DeleteFunc(a.s.Rollouts(), func(r *rollout.Rollout) bool {
		own := r.ProvesFor() == a.name && r.Origin != rollout.OriginDirect
		return !own || !unfinished(r) || !r.Stopped()
	})
}

// supersede returns the start of a run that ends an earlier one, or an empty record. The new run
// begins with its own canary, so it accepts no risk that the gate has found.
func (a *attempt) supersede(old *rollout.Rollout) state.Record {
	ends, pardon := a.ends(old, a.parsed)
	if !ends {
		return state.Record{}
	}
	rec := a.start(old.ID)
	if !starts(rec) {
		return state.Record{}
	}
	rec.Command.Standing.Pardon = pardon
	return rec
}

func starts(rec state.Record) bool { return rec.Command != nil && rec.Command.Verb == state.Start }

// hostRules are the stop rules whose holds are about single hosts or versions.
var hostRules = []gate.Rule{gate.RuleCap, gate.RuleEvidence, gate.RuleSignature, gate.RuleFailures, gate.RuleUnhealthy, gate.RuleGone, gate.RuleSilent, gate.RuleBoots}

// ends reports whether a run of p ends an earlier one: its remaining hosts cannot start and there is new
// work, or the cause of its hold is gone. pardon is set if its crashes say nothing against its versions.
func (a *attempt) ends(old *rollout.Rollout, p *policy.Policy) (ends, pardon bool) {
	held := old.Hold.Rule != ""
	switch {
	case old.Phase != rollout.PhaseRunning || old.AnyActing() || a.progresses(old):
		return false, false
	case old.Hold.Rule == gate.RuleDown:
		return a.retriesAfterDown(old), false
	case held && !slices.Contains(hostRules, old.Hold.Rule):
		return false, false
	}
	next := eligible.Draft(a.s, a.v, p, a.now)
	if !held {
		return !next.SameChange(old) || a.needsAgain(old, p) || a.withholdsProof(old) || Pending(a.s, a.v, p, a.now).Retries, true
	}
	cleared := old.Hold.Rule != gate.RuleSilent && a.hostsCleared(old, next)
	return cleared || succeeds(next, old), cleared
}

// retriesAfterDown reports whether the next run tries the updates again that have left hosts down, now that those work again.
// An undo that did not help proves nothing. A continuous policy first gives an operator a day to look at the other hosts.
func (a *attempt) retriesAfterDown(old *rollout.Rollout) bool {
	waited := !a.parsed.Schedule.Continuous() || a.stored.Requested || a.now.Sub(old.StoppedAt) >= afterNoEffect
	return len(old.Sets) > 0 && waited && len(eligible.Unrepaired(a.s, a.v, old)) == 0
}

// withholdsProof reports whether another policy waits for the updates of a run, which it proves only when it ends.
func (a *attempt) withholdsProof(old *rollout.Rollout) bool {
	for _, other := range a.known {
		if other.err == nil && other.parsed.Packages.From == a.name {
			return !old.Tested.IsZero()
		}
	}
	return false
}

// needsAgain reports whether hosts that a run has restarted or rebooted need that once more.
func (a *attempt) needsAgain(old *rollout.Rollout, p *policy.Policy) bool {
	recurs := !p.Target.Lasts() || old.PaysDebt()
	waited := !p.Schedule.Continuous() || a.stored.Requested || a.now.Sub(old.Started) >= afterNoEffect
	return recurs && waited && Pending(a.s, a.v, p, a.now).From[old.ID] > 0
}

// hostsCleared reports whether every host that holds a rollout has been revoked, has been repaired,
// or was only cut off. A crash that a host has reported is never cleared. Nor is an unexplained boot,
// unless the rollout has left nothing on the host that could cause another.
func (a *attempt) hostsCleared(old, next *rollout.Rollout) bool {
	leavesNothing := !old.Policy.Target.Lasts() && len(old.Booted) == 0
	recovered := func(h *inventory.HostStatus) bool {
		return leavesNothing && !inventory.Quiet(old, h, a.now) && !h.SaysOut()
	}
	for _, c := range old.Crashed[old.Pardoned:] {
		if c.Kind != wire.CrashSilent && c.Kind != wire.CrashLost {
			return false
		}
		h := a.v.Host(c.Host)
		if h == nil || recovered(h) {
			continue
		}
		if inventory.Quiet(old, h, a.now) || !h.Down.Before(c.At) {
			return false
		}
	}
	terms := eligible.NewTerms(a.s, a.v, next, a.now)
	for id, h := range a.v.ByID {
		wentDown := a.s.Decided(id).WentDownIn(old.ID) || old.CrashedHost(id)
		switch {
		case wentDown && recovered(h):
		case wentDown && old.Hold.Rule == gate.RuleBoots:
			return false
		case a.s.Decided(id).In(old.ID).Phase != rollout.Failed:
		// A host that has rejected an update no longer needs it either, so only other targets show a repair.
		case old.Policy.Target.Action == policy.Packages || h.SaysOut() || !terms.Has(h):
			return false
		}
	}
	return !slices.ContainsFunc(old.Unhealthy, func(f gate.Failure) bool { return a.v.Host(f.Host) != nil })
}

// succeeds reports whether next has other versions of all packages of last, and none of the same.
func succeeds(next, last *rollout.Rollout) bool {
	versions := map[packages.Platform]map[string][]string{}
	for _, set := range next.Sets {
		versions[set.Platform] = map[string][]string{}
		for _, p := range set.Packages {
			versions[set.Platform][p.Name] = append(versions[set.Platform][p.Name], p.Version)
		}
	}
	for _, set := range last.Sets {
		for _, p := range set.Packages {
			if now := versions[set.Platform.Major()][p.Name]; len(now) == 0 || slices.Contains(now, p.Version) {
				return false
			}
		}
	}
	return len(last.Sets) > 0
}

// goesOnBeside reports whether the next run, of target t, may start although the last one is active.
func (a *attempt) goesOnBeside(last *rollout.Rollout, t policy.Target) bool {
	if !unfinished(last) {
		return !a.progresses(last)
	}
	edited := last.Feed == nil && t != last.Policy.Target
	// The next run would meet a hold again that is not about the change.
	aboutChange := last.Phase == rollout.PhasePaused || last.TakenAny()
	if rule := cmp.Or(last.Hold.Rule, last.StoppedBy); rule == gate.RuleApproval || rule == gate.RuleSecondPerson || rule == gate.RuleError {
		aboutChange = false
	}
	if len(eligible.Unrepaired(a.s, a.v, last)) > 0 { // other versions may break the next host in the same way
		aboutChange = false
	}
	switch {
	case edited && a.parsed.Urgency == policy.Emergency:
		return true
	case !last.Stopped():
		return false
	case !aboutChange:
		return t.Feed != "" && a.outranks(last)
	}
	return edited || t.Freezes() || t.Feed != "" || a.hasOtherKernels(last, t)
}

// hasOtherKernels reports whether the next run of a kernel or reboot policy may bring other kernels than a stopped one.
// Reboots that are due for other reasons would go on too, so a reboot policy first waits for a day.
func (a *attempt) hasOtherKernels(last *rollout.Rollout, t policy.Target) bool {
	if t.Action != policy.Reboot {
		return t.PerHost() && len(last.Booted) > 0
	}
	if t.Name != wire.Needed || !last.TakenAny() || a.now.Sub(last.StoppedAt) < afterNoEffect {
		return false
	}
	for _, h := range a.v.ByID {
		if k := h.Report.Pending.Kernel; k != "" && !slices.Contains(last.Booted, k) && a.parsed.Select.Matches(h.Labels) && !h.Offline(a.now) {
			return true
		}
	}
	return false
}

// waitsForStopped records that all the work there is belongs to a held or paused run.
func (a *attempt) waitsForStopped(r *rollout.Rollout) state.Record {
	if r.ID == a.stored.Rollout {
		return a.blocked(reason.PreviousRunStopped, fmt.Sprintf("the previous rollout, %s, is held or paused", r.ID))
	}
	return a.idle(reason.PreviousRunStopped, fmt.Sprintf("nothing is due except the versions of rollout %s, which is held or paused", r.ID))
}
